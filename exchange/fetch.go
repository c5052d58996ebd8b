package exchange

import (
	"context"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange/frame"
	"github.com/p2pnode/p2pnode/exchange/swarm"
)

// FetchOptions selects which blocks of a DAG to fetch, and their order. The zero value fetches all of them, rarest
// first, so that peers that want the same DAG can soon serve each other.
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

// FetchDAG starts fetching and storing the DAG below root for the session's lifetime. It does
// not wait for the blocks. Only a session's first call has an effect, except that a later one without
// Sequential and OnDemand extends an OnDemand fetch to its whole DAG.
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

// StopsMax is the limit of FetchOptions.Stops.
const StopsMax = frame.StopsMax

// Order is the order in which a DAG's blocks are fetched.
type Order = swarm.Order

// The orders.
const (
	// Rarest fetches all blocks, rarest first, so that downloaders can soon serve each other.
	Rarest = swarm.Rarest
	// Forward fetches all blocks in reading order: the one that Get waits for first, then a limited
	// read-ahead.
	Forward = swarm.Forward
	// Parts fetches only the blocks that Get and Prefetch ask for.
	Parts = swarm.Parts
)
