package node

import (
	"context"
	"errors"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A public pin shows its blocks to everyone, and a stranger may have chosen their links. So it reads as a stranger would.
// A private pin shows them to nobody, and reads as the owner. Only on the owner's command does a pin do both.

// A pinKind says as whom a pin reads, and who may see what it keeps.
type pinKind struct {
	reader  access.Reader
	private bool
}

// PinWithPrivate is like Pin, but publishes all private content that path leads or links to.
func (n *Node) PinWithPrivate(ctx context.Context, path unixfs.Path, name string, progress func(PinProgress)) (cid.Cid, error) {
	if n.life == nil {
		return n.Pin(ctx, path, name, progress) // a zero Node has no views
	}
	return adapterAPI{n}.Pinning(adapter.Unchecked).Pin(ctx, path, name, progress)
}

// Pinning returns a view of the node whose Pin and UpdatePin know who has chosen their path.
func (n adapterAPI) Pinning(choice adapter.PinChoice) *Node {
	view := n.newView()
	view.pinChoice = choice
	return view
}

// pinReader returns as whom a pin of this view reads, unless it is private.
func (n *Node) pinReader() access.Reader {
	if n.reader() != access.Owner || n.pinChoice == adapter.Unchecked {
		return n.reader()
	}
	return access.PublicPin
}

// pinKindOf returns the kind of a pin whose path begins at start. It is private if the owner has named private content.
func (n *Node) pinKindOf(ctx context.Context, start cid.Cid) pinKind {
	public, private := pinKind{reader: n.pinReader()}, pinKind{reader: access.Owner, private: true}
	if public.reader != access.PublicPin || n.pinChoice != adapter.ChosenByOwner {
		return public
	}

	status := n.access.SettledStatus(ctx, start)
	switch {
	case status.Public && n.hasPublicPin(ctx, start):
		return pinKind{reader: access.Owner} // it is published already, and its lost blocks may need a ticket
	case status.Public:
		return public
	case n.holders.ProvenRoot(start):
		return private
	case status.Origin == access.Unlabelled || n.hasPublicSource(ctx, start, status.Origin):
		return public
	}
	return private
}

func (n *Node) hasPublicPin(ctx context.Context, root cid.Cid) bool {
	p, err := n.pins.Get(ctx, root)
	return err == nil && !p.Private
}

// hasPublicSource reports whether a stranger could read a labelled block. Peers are asked only if its origin is lost,
// since that CID may well be public.
func (n *Node) hasPublicSource(ctx context.Context, c cid.Cid, origin access.Origin) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if origin != access.Withheld && origin != access.Doubted {
		ctx = LocalOnly(ctx)
	}
	_, err := n.newSession(ctx, access.PublicPin).Get(ctx, c)
	return err == nil
}

// putPrivatePin records the private pin of a DAG that is here. Like a share, it hides the blocks that were cached before.
func (n *Node) putPrivatePin(ctx context.Context, root cid.Cid, name string) error {
	if err := n.access.Protect(ctx, root); err != nil {
		return err
	}
	if err := n.pins.PutPrivate(ctx, root, name); err != nil {
		return err
	}
	_ = n.downloads.Remove(ctx, root) // usually there is none
	return nil
}

// explainHidden tells the owner why a public pin has missed a block that is here.
func (n *Node) explainHidden(ctx context.Context, reader access.Reader, err error) error {
	var missing cid.Cid
	if e, ok := errors.AsType[*exchange.NotFoundError](err); ok {
		missing = e.Cid
	} else if e, ok := errors.AsType[*exchange.TimeoutError](err); ok {
		missing = e.Cid
	} else if e, ok := errors.AsType[*block.NotFoundError](err); ok {
		missing = e.Cid
	}

	ctx = context.WithoutCancel(ctx) // the search may have used up its time
	if reader != access.PublicPin || !missing.Defined() || !n.access.For(reader).Hides(ctx, missing) {
		return err
	}
	return n.holders.RefuseLink(ctx, missing)
}

// checkWritten checks a stored DAG whose only public source are the blocks that were written under a lease. Its root
// gets no exception, since an archive's author has named it.
func (n *Node) checkWritten(ctx context.Context, root cid.Cid, written *retain.Lease) error {
	if n.pinReader() != access.PublicPin {
		return nil // a visitor has read no hidden block
	}
	return n.checkLinks(ctx, root, func(c cid.Cid) bool { return n.store.Leased(written, c) })
}

// checkLinks fails with ErrPrivate if the stored DAG below root has a private block that the caller has not supplied.
func (n *Node) checkLinks(ctx context.Context, root cid.Cid, supplied func(cid.Cid) bool) error {
	hidden, err := n.access.FindUnsupplied(ctx, root, supplied)
	if err != nil || !hidden.Defined() {
		return err
	}
	return n.holders.RefuseLink(ctx, hidden)
}
