package exchange

import (
	"context"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange/frame"
	"github.com/p2pnode/p2pnode/exchange/swarm"
)

// FetchOptions says which blocks of a DAG to fetch, and in what order. The zero value fetches all
// of them, rarest first, so that peers that want the same DAG can soon serve each other.
type FetchOptions struct {
	// Sequential fetches from start to end for a reader: the block that Get waits for comes first,
	// and others only a limited way ahead of it.
	Sequential bool
	// OnDemand fetches only the leaves that Get and Prefetch ask for. It overrides Sequential.
	OnDemand bool
	// Stops are left out, with everything below them. Only the first StopsMax count. Peers form a
	// swarm only with those that leave out the same.
	Stops []cid.Cid
}

// FetchDAG starts to fetch and store the DAG below root, for as long as the session lives. It does
// not wait for the blocks. A session fetches one DAG this way, the first.
func (s *Session) FetchDAG(root cid.Cid, o FetchOptions) {
	if block.Check(root) != nil || s.x.o.Links == nil {
		return
	}
	e := swarm.Fetch{ID: s.id, Root: root, Stops: slices.Clone(o.Stops[:min(len(o.Stops), StopsMax)])}
	switch {
	case o.OnDemand:
		e.Order = swarm.Parts
	case o.Sequential:
		e.Order = swarm.Forward
	}
	s.root.Store(&root)
	s.x.post(context.Background(), e)
}

// Fetch is FetchDAG with its options given as an Order and stops.
//
// Deprecated: Use [Session.FetchDAG].
func (s *Session) Fetch(root cid.Cid, o Order, stops ...cid.Cid) {
	s.FetchDAG(root, FetchOptions{Sequential: o == Forward, OnDemand: o == Parts, Stops: stops})
}

// StopsMax is how many blocks a Fetch leaves out.
const StopsMax = frame.StopsMax

// Order is in which order the blocks of a DAG are wanted.
type Order = swarm.Order

// The orders.
const (
	// Rarest is all of them, those first that are rare, so that the peers that fetch the
	// same can soon have them from each other.
	Rarest = swarm.Rarest
	// Forward is all of them from the beginning to the end, as they are read: what Get
	// waits for comes before all others, and these only so far ahead as a reader may soon
	// need them.
	Forward = swarm.Forward
	// Parts is only what Get and Prefetch ask for.
	Parts = swarm.Parts
)
