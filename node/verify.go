package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/retain"
)

// refetchTimeout bounds the search for a good copy of one damaged block.
const refetchTimeout = 20 * time.Second

// ErrNoDisk means that the node keeps its blocks in memory or in an injected
// store: there is no disk to verify.
var ErrNoDisk = errors.New("node has no disk store")

// VerifyOptions says what to do with what is found. A damaged index cannot be
// repaired on a running node: see Options.RebuildIndex.
type VerifyOptions struct {
	// Problem, if not nil, is told of every damaged block.
	Problem func(VerifyProblem)
}

// VerifyProblem is a block that was on disk and no longer hashes to its CID, and
// has been moved to quarantine; or one that a pin needs and that is not here.
type VerifyProblem struct {
	Cid      string `json:"cid"`
	Error    string `json:"error"`
	Repaired bool   `json:"repaired"`      // a peer had a good copy, which is stored
	Pin      string `json:"pin,omitempty"` // the root that needs what is not here
}

// VerifyResult counts what Verify found.
type VerifyResult struct {
	Blocks   int64 `json:"blocks"`  // read, damaged ones included
	Bytes    int64 `json:"bytes"`   // of them
	Corrupt  int64 `json:"corrupt"` // damaged
	Repaired int64 `json:"repaired"`
	Pins     int   `json:"pins"`    // none of which is lost
	Missing  int64 `json:"missing"` // blocks that pins need, that are not here and could not be fetched again
}

// Verify reads and hashes every block, proves that no pin is lost, and looks for all
// that pins need. A block that is damaged, which is put in quarantine, or missing is
// fetched again on a node with a network. Its error means that not everything could
// be checked.
func (n *Node) Verify(ctx context.Context, o VerifyOptions) (_ VerifyResult, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return VerifyResult{}, fmt.Errorf("verify: %w", err)
	}
	defer call.End(&err)
	if n.disk == nil {
		return VerifyResult{}, fmt.Errorf("verify: %w", ErrNoDisk)
	}
	if err := n.flush(ctx); err != nil {
		return VerifyResult{}, fmt.Errorf("verify: %w", err)
	}
	res, err := n.keeper.Verify(ctx, n.refetch, func(p retain.Problem) {
		problem := VerifyProblem{Cid: p.Cid.String(), Error: p.Err.Error(), Repaired: p.Repaired}
		if p.Root.Defined() {
			problem.Pin = p.Root.String()
		}
		if o.Problem != nil {
			call.Aside(func() { o.Problem(problem) })
		}
	})
	return VerifyResult{Blocks: res.Blocks, Bytes: res.Bytes, Corrupt: res.Corrupt, Repaired: res.Repaired, Pins: n.pins.Count(), Missing: res.Missing}, err
}

// refetch asks the network for a block that the store has lost.
func (n *Node) refetch(ctx context.Context, c cid.Cid) bool {
	if n.exchange == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, refetchTimeout)
	defer cancel()
	s := n.Session(ctx)
	s.network.Repair(ctx, c)
	_, err := s.Get(ctx, c)
	if err == nil {
		err = s.flush(ctx)
	}
	if err != nil {
		n.log.Warn("cannot refetch a damaged block", "cid", c, "err", err)
	}
	return err == nil
}
