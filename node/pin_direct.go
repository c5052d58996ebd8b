package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
)

// ErrPinnedRecursively means that a block cannot be pinned directly, because its whole DAG is pinned.
var ErrPinnedRecursively = errors.New("already pinned recursively")

// PinDirect fetches one block and pins it without its links. On success the block and the pin are on disk. An existing
// direct pin is renamed, unless name is empty. A later Pin of c replaces it. A private block is ErrPrivate. From the first direct pin on, builds
// that lack them collect no garbage in the repo.
func (n *Node) PinDirect(ctx context.Context, c cid.Cid, name string) error {
	return n.do(ctx, "pin "+c.String(), func(ctx context.Context) error { return n.pinDirect(ctx, c, name) })
}

func (n *Node) pinDirect(ctx context.Context, c cid.Cid, name string) error {
	if err := checkPinName(name); err != nil {
		return err
	}
	if n.readOnly {
		return ErrReadOnly
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b, err := n.newSession(ctx, n.pinReader()).Get(ctx, c)
	if err != nil {
		return n.explainHidden(ctx, n.pinReader(), err)
	}
	if _, err := n.pins.Get(ctx, c); err == nil {
		return ErrPinnedRecursively
	}
	lease := n.store.Lease()
	defer n.store.Release(lease)
	if _, inline := block.Inline(c); !inline { // it may be in a user's file, still on its way to disk, or evicted again
		if err := n.store.PutLeased(ctx, lease, []block.Block{b}); err != nil {
			return err
		}
	}
	if err := n.directPins.Put(ctx, c, name); err != nil {
		return err
	}
	n.store.EndGrace(ctx, cid.NewCidV1(cid.Raw, c.Hash()))
	return n.provide(ctx, c)
}

func checkPinName(name string) error {
	if len(name) > pinNameSizeMax {
		return fmt.Errorf("name of %d bytes exceeds the limit of %d; choose a shorter one", len(name), pinNameSizeMax)
	}
	return nil
}

// FindPin returns the pin of root, direct or not. The error is ErrNotPinned if there is none.
func (n adapterAPI) FindPin(ctx context.Context, root cid.Cid) (Pin, error) {
	return admitCall(ctx, n.Node, "find pin "+root.String(), func(ctx context.Context) (Pin, error) {
		p, err := n.pins.Get(ctx, root)
		if errors.Is(err, ErrNotPinned) {
			p, err = n.directPins.Get(ctx, root)
		}
		return Pin(p), err
	})
}

// pinned removes the download and the direct pin that a new recursive pin of root replaces.
func (n *Node) pinned(ctx context.Context, root cid.Cid) {
	_ = n.downloads.Remove(ctx, root) // an add or an import has completed it; usually there is none
	if n.directPins.Count() > 0 {
		_ = n.directPins.Remove(ctx, root) // one that stays is hidden by listPins, and ends with the recursive one
	}
	n.store.EndGrace(ctx, root)
}

// unpin removes the pins of root. The direct one goes first, so that it cannot reappear after a crash.
func (n *Node) unpin(ctx context.Context, root cid.Cid) error {
	if _, err := n.directPins.Get(ctx, root); err == nil {
		if err := n.directPins.Remove(ctx, root); err != nil || !n.pins.Has(ctx, root) {
			return err
		}
	}
	return n.pins.Remove(ctx, root)
}

// listPins returns the recursive pins, and then the direct pins of other roots.
func (n *Node) listPins(ctx context.Context) ([]pin.Pin, error) {
	list, err := n.pins.List(ctx)
	if err != nil {
		return nil, err
	}
	direct, err := n.directPins.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range direct {
		if !n.pins.Has(ctx, p.Cid) {
			list = append(list, p)
		}
	}
	return list, nil
}
