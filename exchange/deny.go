package exchange

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// A swarm fetches every leaf of its DAG. So a DAG with a denied block is fetched and served by CID, where the reader
// and Options.MayServe decide about each block.

var errDeniedPart = errors.New("the DAG contains a denied block")

func (x *Exchange) denial(c cid.Cid) error {
	if x.o.Deny == nil {
		return nil
	}
	return x.o.Deny(c)
}

// links returns the links of a node for a swarm, or errDeniedPart.
func (x *Exchange) links(b block.Block) ([]cid.Cid, error) {
	links, err := x.o.Links(b)
	if x.denial(b.Cid()) != nil || slices.ContainsFunc(links, func(c cid.Cid) bool { return x.denial(c) != nil }) {
		return nil, errDeniedPart
	}
	return links, err
}

// failIfDenied fails the waits for a block that was denied after it was requested, and reports whether it is denied.
func (x *Exchange) failIfDenied(c cid.Cid) bool {
	err := x.denial(c)
	if err != nil {
		for _, w := range x.takeWaiting(c) {
			w.wake(result{err: fmt.Errorf("fetch: %w", err)})
		}
	}
	return err != nil
}
