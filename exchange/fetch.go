package exchange

import (
	"context"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
)

// FetchOptions selects which blocks of a DAG to fetch, and their order. The zero value fetches all of them, rarest
// first, so that peers that want the same DAG can soon serve each other.
type FetchOptions struct {
	// Sequential fetches from start to end for a reader: the block that Get waits for comes first,
	// and others only a limited way ahead of it.
	Sequential bool
	// OnDemand fetches only the leaves that Get and Prefetch ask for. It overrides Sequential.
	OnDemand bool
	// Eager lets the first leaves follow the nodes despite OnDemand, for a caller that will extend the fetch.
	Eager bool
	// Stops are left out, with everything below them. Only the first StopsMax count. Peers form a
	// swarm only with those that leave out the same.
	Stops []cid.Cid
	// RootOnly fetches just the root, as a leaf, so that a changed node can travel as differences: see Session.Reuse. It
	// overrides Stops.
	RootOnly bool
}

// FetchDAG starts fetching and storing the DAG below root for the session's lifetime. It does
// not wait for the blocks. Only a session's first call has an effect, except that a later one without
// Sequential and OnDemand extends an OnDemand fetch to its whole DAG.
func (s *Session) FetchDAG(root cid.Cid, o FetchOptions) {
	if block.Check(root) != nil || s.x.o.Links == nil {
		return
	}
	e := fetch.DAG{Session: s.id, Root: root, Eager: o.Eager, Stops: slices.Clone(o.Stops[:min(len(o.Stops), StopsMax)])}
	if o.RootOnly {
		e.Stops = skeleton.RootOnly(root)
	}
	switch {
	case o.OnDemand:
		e.Order = fetch.OnDemand
	case o.Sequential:
		e.Order = fetch.Forward
	}
	s.root.Store(&root)
	s.tell(e)
}

// AwaitNodes waits until all inner nodes of the session's DAG have arrived, or no peer sends them in time. It returns
// at once without a FetchDAG. The nodes may not be stored yet: see Flush.
func (s *Session) AwaitNodes(ctx context.Context) error {
	_, err := call(ctx, s.x, func(_ context.Context, d *driver, done chan<- struct{}) { d.nodeWaits[done] = s.id })
	if err != nil {
		return fmt.Errorf("await nodes: %w", err)
	}
	return nil
}

// endNodeWaits answers the calls of AwaitNodes that have nothing more to wait for.
func (d *driver) endNodeWaits() {
	for done, session := range d.nodeWaits {
		if !d.engine.Downloads.ExpectsNodes(session) {
			close(done)
			delete(d.nodeWaits, done)
		}
	}
}

// StopsMax is the limit of FetchOptions.Stops.
const StopsMax = frame.StopsMax
