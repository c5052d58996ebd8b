package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/unixfs/codec"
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
	if problem := o.Problem; problem != nil {
		o.Problem = func(p VerifyProblem) { call.Aside(func() { problem(p) }) }
	}
	if n.disk == nil {
		return VerifyResult{}, fmt.Errorf("verify: %w", ErrNoDisk)
	}
	if err := n.flush(ctx); err != nil {
		return VerifyResult{}, fmt.Errorf("verify: %w", err)
	}
	type damaged struct {
		cid cid.Cid
		err error
	}
	var found []damaged
	store, err := n.disk.Verify(ctx, func(c cid.Cid, err error) { found = append(found, damaged{c, err}) })
	res := VerifyResult{Blocks: store.Blocks, Bytes: store.Bytes, Corrupt: store.Corrupt}
	for _, d := range found {
		p := VerifyProblem{Cid: d.cid.String(), Error: d.err.Error(), Repaired: n.refetch(ctx, d.cid)}
		if p.Repaired {
			res.Repaired++
		}
		if o.Problem != nil {
			o.Problem(p)
		}
	}
	if err != nil {
		return res, err
	}
	list, err := n.pins.list(ctx)
	if err != nil {
		return res, fmt.Errorf("verify: %w", err)
	}
	res.Pins = len(list)
	c := pinCheck{node: n, seen: make(marks), problem: o.Problem}
	for _, p := range list {
		if err := c.check(ctx, p.Cid); err != nil {
			return res, fmt.Errorf("verify pin %s: %w", p.Cid, err)
		}
	}
	shares, err := n.shares.list(ctx)
	if err != nil {
		return res, fmt.Errorf("verify: %w", err)
	}
	for _, x := range shares {
		if err := c.check(ctx, x.Cid); err != nil {
			return res, fmt.Errorf("verify share %s: %w", x.Cid, err)
		}
	}
	res.Missing = c.missing
	return res, ctx.Err() // a refetch that was cut short has counted as a missing block
}

// refetchFailuresMax is after how many missing blocks that nobody has, one after the
// other, peers are not asked for more.
const refetchFailuresMax = 3

// pinCheck looks for blocks that pins need.
type pinCheck struct {
	node     *Node
	seen     marks
	problem  func(VerifyProblem)
	missing  int64
	failures int // to fetch, since the last success
}

// check walks the DAG below root as far as it is here, or can be fetched.
func (p *pinCheck) check(ctx context.Context, root cid.Cid) error {
	stack := []cid.Cid{root}
	for len(stack) > 0 {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !p.seen.visit(c) {
			continue
		}
		links, err := p.links(ctx, c)
		if hasNoLinks(err) {
			if !p.node.keeps(ctx, root) {
				return nil // since the pins were listed
			}
			if links, err = p.lost(ctx, c, root, err); err != nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		for _, l := range links {
			stack = append(stack, l.Cid)
		}
	}
	return nil
}

// links returns those of a block, if it is here. Leaves are not read: they were, when
// all blocks were.
func (p *pinCheck) links(ctx context.Context, c cid.Cid) ([]codec.Link, error) {
	if c.Type() == cid.Raw {
		_, err := p.node.store.Size(ctx, c)
		return nil, err
	}
	return linksOf(ctx, p.node.store, c)
}

// lost tells of a block that a pin needs, and returns its links if a peer has it.
func (p *pinCheck) lost(ctx context.Context, c, root cid.Cid, cause error) ([]codec.Link, error) {
	problem := VerifyProblem{Cid: c.String(), Error: cause.Error(), Pin: root.String()}
	if p.failures < refetchFailuresMax && p.node.refetch(ctx, c) {
		p.failures, problem.Repaired = 0, true
	} else {
		p.failures++
		p.missing++
	}
	if p.problem != nil {
		p.problem(problem)
	}
	if !problem.Repaired {
		return nil, cause
	}
	return p.links(ctx, c)
}

// refetch asks the network for a block that the store has lost.
func (n *Node) refetch(ctx context.Context, c cid.Cid) bool {
	if n.exchange == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, refetchTimeout)
	defer cancel()
	s := n.Session(ctx)
	if root, ok := n.sharedAbove(ctx, c); ok {
		s.begins(root)
	}
	_, err := s.Get(ctx, c)
	if err == nil {
		err = s.flush(ctx)
	}
	if err != nil {
		n.log.Warn("refetch damaged block", "cid", c, "err", err)
	}
	return err == nil
}
