package node

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// pinNameSizeMax bounds a pin's name in bytes.
const pinNameSizeMax = 255

// Errors of pins.
var (
	// ErrNotPinned means that there is no such pin.
	ErrNotPinned = retain.ErrNotKept
	// ErrReadOnly means a write to a repo that is read-only, by option or file system.
	ErrReadOnly = disk.ErrReadOnly
	// ErrPinsDamaged means that the pin set cannot be proven complete: its count or digest differs from the last
	// recorded one. Garbage collection is then refused.
	ErrPinsDamaged = retain.ErrDamaged
)

// Pin protects a whole DAG from garbage collection, or one block if it is direct.
type Pin struct {
	Cid     cid.Cid   `json:"cid"`
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created"`
	// Private marks a pin that publishes nothing: one of private content, or of content whose audience Restore could not
	// recover. Node.PinWithPrivate makes it public.
	Private bool `json:"private,omitempty"`
	// InPlace marks content that was added with AddOptions.InPlace, and not pinned since.
	InPlace bool `json:"in_place,omitempty"`
	// Direct marks a pin of PinDirect, which keeps none of the block's links.
	Direct bool `json:"direct,omitempty"`
}

func (n *Node) openPins(ctx context.Context) (err error) {
	if n.pins, err = pin.Open(ctx, n.state, n.readOnly); err != nil {
		return err
	}
	n.collector.Add(n.pins)
	if n.directPins, err = pin.OpenDirect(ctx, n.collector, n.state, n.readOnly); err != nil {
		return err
	}
	n.following = new(following)
	n.following.pins, err = pin.OpenFollowing(ctx, n.collector, n.state, n.readOnly)
	n.background("following pins", n.resumeMoving)
	return err
}

// PinProgress reports the blocks that Pin has visited, and its network transfer.
type PinProgress struct {
	unixfs.Totals
	Network exchange.Progress
	// Last marks the report at the end of a fetch, whether that has succeeded or not.
	Last bool
}

// pinProgressInterval is how often Pin reports its progress.
const pinProgressInterval = 200 * time.Millisecond

// Pin fetches and pins the DAG below path. On success the blocks and the pin are on disk. An existing pin of that
// root is renamed, unless name is empty. progress, if not nil, is called periodically by one goroutine, and not after
// Pin returns. An interrupted Pin leaves a [Download]. Blocks that lie in place are copied into the repo.
//
// A path that begins at private content, such as a share or a received ticket's, gets a private pin, which publishes
// nothing. Any other pin is public: a private block that it links to must also arrive from a public source, or the error
// is ErrPrivate. For a path that a stranger has chosen, as by a name, use the Pin of [Node.Public].
func (n *Node) Pin(ctx context.Context, path unixfs.Path, name string, progress func(PinProgress)) (_ cid.Cid, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return cid.Undef, fmt.Errorf("pin %s: %w", path, err)
	}
	defer call.End(&err)
	root, err := n.pin(ctx, call, path, name, cid.Undef, progress)
	if err != nil {
		return cid.Undef, fmt.Errorf("pin %s: %w", path, err)
	}
	return root, nil
}

// UpdatePin pins path under the name of the pin old, and removes old once the new pin is on disk. Only the differences
// from old are fetched. Its private blocks help only with a private version from the same sender.
func (n *Node) UpdatePin(ctx context.Context, old cid.Cid, path unixfs.Path, progress func(PinProgress)) (_ cid.Cid, err error) {
	fail := func(err error) (cid.Cid, error) {
		return cid.Undef, fmt.Errorf("update pin %s to %s: %w", old, path, err)
	}
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fail(err)
	}
	defer call.End(&err)
	p, err := n.pins.Get(ctx, old)
	if err != nil {
		return fail(err)
	}
	root, err := n.pin(ctx, call, path, p.Name, old, progress)
	if err == nil && !root.Equals(old) {
		err = n.unpin(ctx, old)
	}
	if err != nil {
		return fail(err)
	}
	return root, nil
}

// firstNodes lists the first nodes of a DAG that is here, from the root on, at most so many.
func (n *Node) firstNodes(ctx context.Context, root cid.Cid, most int) ([]cid.Cid, error) {
	list := []cid.Cid{root}
	for i := 0; i < len(list); i++ {
		b, err := n.store.Get(ctx, list[i])
		if err != nil {
			return nil, err
		}
		n.neighbours.Read(b) // a neighbour that knows root may then be told the list
		next, err := links(b)
		if err != nil {
			return nil, err
		}
		for _, c := range next {
			if c.Type() != cid.Raw && len(list) < most && !slices.ContainsFunc(list, c.Equals) {
				list = append(list, c)
			}
		}
	}
	return list, nil
}

// pin fetches and pins the DAG below path. old, if defined, is a stored version of it.
func (n *Node) pin(ctx context.Context, call *lifetime.Call, path unixfs.Path, name string, old cid.Cid, progress func(PinProgress)) (cid.Cid, error) {
	if err := checkPinName(name); err != nil {
		return cid.Undef, err
	}
	kind := n.pinKindOf(ctx, path.Root)
	return n.fetchAndKeep(ctx, call, kind.reader, path, old, progress, func(root cid.Cid) error {
		if kind.private {
			return n.putPrivatePin(ctx, root, name)
		}
		if err := n.putPin(ctx, root, name, false); err != nil {
			return err
		}
		return n.provide(ctx, root)
	})
}

// fetchAndKeep stores the DAG below path, and holds it until keep has made it a root.
func (n *Node) fetchAndKeep(ctx context.Context, call *lifetime.Call, reader access.Reader, path unixfs.Path, old cid.Cid, progress func(PinProgress), keep func(cid.Cid) error) (_ cid.Cid, err error) {
	var root cid.Cid
	end := func() {}
	defer func() { end() }()
	outer := ctx
	err = n.collector.WithRoom(ctx, func() error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		g := n.newSession(ctx, reader)
		var visited func(unixfs.Totals)
		if progress != nil {
			var stop func()
			visited, stop = g.reportProgress(progress)
			defer call.Aside(stop) // it waits for the callback
		}
		found, findErr := g.rootAt(ctx, path)
		if findErr != nil {
			return findErr
		}
		if !root.Defined() { // held across tries, so that eviction spares the blocks fetched so far
			drop, attempt := g.Hold(found), n.beginDownload(outer, g, found, path)
			root, end = found, func() { attempt.End(outcomeOf(err)); drop() }
		}
		if !old.Defined() {
			g.FetchDAG(root, exchange.FetchOptions{})
		} else if err := n.announceUpdate(ctx, g, old, root); err != nil {
			return err
		}
		return n.storeAll(ctx, g, root, visited)
	})
	if err != nil {
		return cid.Undef, n.explainHidden(ctx, reader, err)
	}
	return root, keep(root)
}

// storeAll returns when the repo has a copy of each block below a root, which the caller holds. visited may be nil.
func (n *Node) storeAll(ctx context.Context, g *Session, root cid.Cid, visited func(unixfs.Totals)) error {
	if _, err := unixfs.Fetch(ctx, g, root, unixfs.FetchOptions{Progress: visited}); err != nil {
		return err
	}
	if err := n.collector.CopyIn(ctx, g, root); err != nil {
		return err
	}
	return n.collector.CheckStored(ctx, root, g.flush(ctx))
}

// putPin records the pin of a DAG that is here. If name is empty, an existing pin keeps its name.
func (n *Node) putPin(ctx context.Context, root cid.Cid, name string, inPlace bool) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	put := n.pins.Put
	if inPlace {
		put = n.pins.PutInPlace
	}
	if err := put(ctx, root, name); err != nil {
		return err
	}
	n.pinned(ctx, root)
	return nil
}

// find resolves a path to the root of a DAG, of any codec, that will be fetched as a whole.
func (s *Session) find(ctx context.Context, path unixfs.Path) (cid.Cid, error) {
	root, err := s.rootAt(ctx, path)
	if err == nil {
		s.FetchDAG(root, exchange.FetchOptions{})
	}
	return root, err
}

// rootAt resolves a path to the root of a DAG of any codec.
func (s *Session) rootAt(ctx context.Context, path unixfs.Path) (cid.Cid, error) {
	if !path.Root.Defined() {
		return cid.Undef, block.ErrUndefined
	}
	if err := checkPath(s.denied, path); err != nil {
		return cid.Undef, err
	}
	return unixfs.Follow(ctx, s, path)
}

// reportProgress calls progress periodically until stop, with the last totals that visited has received.
func (s *Session) reportProgress(progress func(PinProgress)) (visited func(unixfs.Totals), stop func()) {
	var last atomic.Pointer[unixfs.Totals]
	last.Store(&unixfs.Totals{})
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(pinProgressInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				progress(PinProgress{*last.Load(), s.Progress(), false})
			case <-end:
				progress(PinProgress{*last.Load(), s.Progress(), true})
				return
			}
		}
	}()
	return func(t unixfs.Totals) { last.Store(&t) }, func() { close(end); <-ended }
}

// Unpin removes the pin of root; its blocks stay until they are collected. The error is ErrNotPinned if there is
// none.
func (n *Node) Unpin(ctx context.Context, root cid.Cid) error {
	return n.admit(ctx, "unpin "+root.String(), func(ctx context.Context) error { return n.unpin(ctx, root) })
}

// Pins yields every pin, or an error matching ErrPinsDamaged if some are lost.
func (n *Node) Pins(ctx context.Context) iter.Seq2[Pin, error] {
	return admitList(ctx, n, n.listPins, func(_ context.Context, p pin.Pin) (Pin, error) { return Pin(p), nil })
}
