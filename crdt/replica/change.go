package replica

import (
	"crypto/ed25519"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// A change is what one step has done in memory and must write to disk.
type change struct {
	state *state
	key   ed25519.PrivateKey // signs new commits
	now   uint64             // their time, in Unix milliseconds

	group  *group        // the pending edits, or nil
	own    []block.Block // commits made here
	report crdt.Report   // on commits made elsewhere
	heads  []crdt.Head
	steps  []Step // for followers
	relock bool   // the number of locked commits has changed

	// Each of these is nil unless it must be written too.
	offer    *store.Offer // the ticket that the commits redeem
	base     *crdt.Base   // where to cut the log
	snapshot []byte
}

// run seals the pending edits and runs op. It takes the heads and, if one is due, a snapshot at
// once, because others may edit again before the change is written.
func (c *change) run(op operation) (err error) {
	if err := c.sealGroup(); err != nil {
		return err
	}
	s := c.state
	locked := s.core.Locked()
	s.recordOwn("", commit.AuthorOf(c.key))
	if err := op(c); err != nil {
		return err
	}
	c.relock = s.core.Locked() != locked
	if c.heads, err = s.core.Heads(); err != nil {
		return err
	}
	c.recordRest()
	if c.base != nil || s.saved.long(s.tip.Size+store.SizeOf(c.commits())) {
		c.snapshot, err = s.core.Snapshot()
	}
	return err
}

// add records commits made here.
func (c *change) add(blocks ...block.Block) {
	c.own = append(c.own, blocks...)
	c.state.shelf.keep(blocks...)
}

// commits returns all new commits, parents first.
func (c *change) commits() []block.Block {
	return append(slices.Clip(c.own), c.report.Applied...)
}

// sealGroup takes over the commits of the pending edits, and seals the one that is still open.
func (c *change) sealGroup() error {
	if c.group == nil {
		return nil
	}
	c.own = c.group.own
	b, head, err := c.state.core.Seal(c.key, c.now)
	if err == nil && b.Size() > 0 {
		c.add(b)
		c.group.sealed(head.ID)
	}
	return err
}

// sealAll seals edits that may need several commits, and returns the last, or the zero ID.
func (c *change) sealAll() (last commit.ID, err error) {
	for {
		b, head, err := c.state.core.Seal(c.key, c.now)
		if err != nil || b.Size() == 0 {
			return last, err
		}
		c.add(b)
		last = head.ID
	}
}

// mergeHeads makes empty commits until one commit can follow all heads.
func (c *change) mergeHeads() error { return c.repeat(c.state.core.Merge) }

// prepareEdit makes the commits that an edit needs before it: merges, and a new epoch.
func (c *change) prepareEdit() error {
	if err := c.mergeHeads(); err != nil {
		return err
	}
	if err := c.rekey(); err != nil {
		return err
	}
	return c.supply()
}

// apply applies commits made elsewhere.
func (c *change) apply(blocks []block.Block, heads []crdt.Head) (err error) {
	if len(blocks)+len(heads) == 0 {
		return nil
	}
	if c.report, err = c.state.core.Apply(blocks, heads); err != nil {
		return err
	}
	c.state.shelf.keep(c.report.Applied...)
	return nil
}
