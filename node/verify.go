package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// refetchTimeout bounds the search for a good copy of one damaged block, and a pause of its download.
const refetchTimeout = 20 * time.Second

// ErrNoDisk means that there is no disk to verify: the blocks are in memory or in Options.Store.
var ErrNoDisk = errors.New("node has no disk store")

// VerifyOptions configure Verify.
type VerifyOptions struct {
	// Problem, if not nil, is called for every damaged or missing block.
	Problem func(VerifyProblem)
}

// VerifyProblem is a corrupt block that was quarantined, or a missing block that a pin needs.
type VerifyProblem struct {
	Cid      string `json:"cid"`
	Error    string `json:"error"`
	Repaired bool   `json:"repaired"`      // a good copy was fetched and stored
	Pin      string `json:"pin,omitempty"` // the root that needs the missing block
	// File is the in-place file that lacks the block. Its other missing blocks are only counted.
	File string `json:"file,omitempty"`
}

// VerifyResult is the result of Verify.
type VerifyResult struct {
	Blocks   int64 `json:"blocks"`  // blocks read, including corrupt ones
	Bytes    int64 `json:"bytes"`   // their size
	Corrupt  int64 `json:"corrupt"` // corrupt blocks
	Repaired int64 `json:"repaired"`
	Pins     int   `json:"pins"`    // pins, proven complete as a set
	Missing  int64 `json:"missing"` // blocks that pins need and that could not be fetched again
	// BadFiles counts the in-place files that were changed or moved, or cannot be read. Their blocks are among Missing.
	BadFiles int `json:"bad_files,omitempty"`
	// PinsBehind counts the pins that are behind; see FollowingPin. The versions that they keep are checked like any pin.
	PinsBehind int `json:"pins_behind,omitempty"`
}

// Verify hashes every block, proves that no pin is lost, and checks that pinned DAGs are complete. Corrupt blocks are
// quarantined, and an online node refetches corrupt and missing ones. It hashes in-place files too, and
// reports those that have changed. An error means that the check is incomplete.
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
	if state, ok := n.state.(*repo.State); ok {
		if err := state.Verify(); err != nil {
			return VerifyResult{}, fmt.Errorf("verify state: %w", err)
		}
	}
	res, err := n.collector.Verify(ctx, n.refetch, func(p retain.Problem) {
		problem := VerifyProblem{Cid: p.Cid.String(), Error: p.Err.Error(), Repaired: p.Repaired, File: p.File}
		if p.Root.Defined() {
			problem.Pin = p.Root.String()
		}
		if o.Problem != nil {
			call.Aside(func() { o.Problem(problem) })
		}
	})
	return VerifyResult{Blocks: res.Blocks, Bytes: res.Bytes, Corrupt: res.Corrupt, Repaired: res.Repaired, Pins: n.countPins(),
		Missing: res.Missing, BadFiles: res.Files, PinsBehind: n.following.countBehind()}, err
}

// refetch asks the network for a block that the store has lost.
func (n *Node) refetch(ctx context.Context, c cid.Cid) bool {
	if n.exchange == nil {
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if ours, err := n.attachments.Repair(ctx, c, refetchTimeout); ours {
		return err == nil
	}

	s := n.Session(ctx)
	ctx, cancel = netpath.WithProgress(ctx, refetchTimeout, func() int64 { return s.Progress().Arriving })
	defer cancel()
	s.network.Repair(ctx, c)
	_, err := s.Get(ctx, c)
	if err == nil {
		err = n.collector.CheckBlockStored(ctx, c, s.flush(ctx))
	}
	if err != nil {
		n.log.Warn("cannot refetch a damaged block", "cid", c, "err", netpath.Err(ctx, err))
	}
	return err == nil
}
