package replica

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/callback"
)

// An operation changes a document in memory, and records its commits in c for the write. If it panics, it runs once
// more on a state that is reloaded from disk.
type operation func(c *change) error

// flush is the operation that adds nothing to the pending edits.
func flush(*change) error { return nil }

// writeInTurn is the one path by which commits reach the disk. It seals the pending edits, runs op, writes the commits
// of both atomically, and acknowledges the edits. The caller holds the turn. ctx can cancel the call only until memory
// has changed.
//
// After an error the state is reloaded from disk when it is next needed, and the returned change shows how far the call
// got.
func (d *Doc) writeInTurn(ctx context.Context, op operation) (*change, error) {
	c := new(change)
	crash, err := callback.Recover(func() error {
		crashed, err := d.prepare(ctx, firstTry, c, op)
		if crashed {
			c = new(change)
			_, err = d.prepare(ctx, secondTry, c, op)
		}
		if err != nil {
			return err
		}
		return d.persist(context.WithoutCancel(ctx), c)
	})
	if crash != nil {
		err = d.health.recordPanic(ctx, onlyTry, crash)
		d.fail(c.group, err)
	}
	return c, err
}

// write is writeInTurn for a caller that does not hold the turn.
func (d *Doc) write(ctx context.Context, op operation) error {
	if err := d.takeTurn(ctx); err != nil {
		return err
	}
	defer d.turn.Unlock()
	_, err := d.writeInTurn(ctx, op)
	return err
}

// prepare makes a change in memory.
func (d *Doc) prepare(ctx context.Context, n attempt, c *change, op operation) (crashed bool, err error) {
	s, err := d.loadAndLock(ctx)
	if err != nil {
		return false, err
	}
	defer d.mu.Unlock()
	*c = change{state: s, group: s.group, key: d.replica.o.Key, now: uint64(time.Now().UnixMilli())}
	s.group = nil
	crashed, err = d.guard(ctx, s, n, func() error { return c.run(op, n) })
	if c.uncorrected != nil {
		d.replica.log.Warn("correct an undo or a migration after concurrent edits", "doc", d.id, "err", c.uncorrected)
	}
	if err != nil {
		c.group.end(d.unwritten(err))
		d.drop(err)
	}
	return crashed, err
}

// loadAndLock returns the state with mu held. The caller holds the turn.
func (d *Doc) loadAndLock(ctx context.Context) (*state, error) {
	for {
		if _, err := d.load(ctx); err != nil {
			return nil, err
		}
		if err := d.mu.Take(ctx); err != nil {
			return nil, fmt.Errorf("wait for document %s: %w", d.id, err)
		}
		if d.state != nil {
			return d.state, nil
		}
		d.mu.Unlock() // a reader found it broken, and dropped it
	}
}

// persist writes a change to disk. It does not hold mu, so others read and edit meanwhile.
func (d *Doc) persist(ctx context.Context, c *change) (err error) {
	if err := d.rescueFromCommits(ctx, c); err != nil {
		d.fail(c.group, err)
		return err
	}
	if err := d.replica.dropped.Add(ctx, d.id, c.dropped); err != nil { // before acknowledge wakes the callers of Wait
		d.fail(c.group, err)
		return err
	}
	s := c.state
	t := s.tip
	t.Excluded += uint64(len(c.report.Outside))
	if commits := c.commits(); len(commits) > 0 {
		if t, err = d.replica.store.Append(ctx, d.id, t, commits, c.heads, c.offer); err != nil {
			d.fail(c.group, err)
			return err
		}
	}
	d.acknowledge(ctx, c, t)
	if c.base != nil {
		if err := d.cut(ctx, s, c.base); err != nil {
			d.fail(nil, err)
			return err
		}
	}
	if c.snapshot != nil {
		d.saveSnapshot(ctx, s, c.snapshot)
	}
	return nil
}

// acknowledge notifies editors, followers, watchers and peers of a change that is on disk, where the log now ends at t.
func (d *Doc) acknowledge(ctx context.Context, c *change, t store.Tip) {
	s := c.state
	deltas := d.deltas(ctx, c)
	d.observers.publish(c.steps...)
	d.mu.Lock()
	defer d.mu.Unlock()
	defer c.group.end(nil) // last: an editor that stops the replica at once must find its announcement pending
	s.blocks.written(c.commits())
	s.tip = t
	d.noteState(s)
	if len(c.own) > 0 {
		var heads []crdt.Head
		if d.state != nil {
			heads = t.Heads
		}
		d.syncer.Publish(c.own, heads)
	}
	d.notify(deltas)
	d.version.noteChange()
}

// fail drops a state that differs from the disk, and fails the edits of g, which may be nil.
func (d *Doc) fail(g *group, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	g.end(d.unwritten(err))
	d.drop(err)
}

// unwritten returns the error for edits that were lost.
func (d *Doc) unwritten(err error) error {
	return fmt.Errorf("write edits of %s: nothing was changed: %w", d.id, err)
}

// A change holds the results of one writeInTurn that are in memory and must be written to disk.
type change struct {
	state *state
	key   ed25519.PrivateKey // signs new commits
	now   uint64             // their timestamp, in Unix milliseconds

	group         *group        // the pending edits, or nil
	own           []block.Block // commits made here
	early         int           // how many of them precede the applied ones; the others are corrections
	uncorrected   error         // why a correction was not made
	report        crdt.Report   // the result of applying commits made elsewhere
	appliedHeads  []crdt.Head   // before the corrections
	heads         []crdt.Head
	steps         []Step // for followers
	lockedChanged bool   // the number of locked commits has changed

	// Each of these is nil unless it must be written too.
	offer    *store.Offer // the ticket that the commits redeem
	base     *crdt.Base   // where to cut the log
	dropped  []commit.ID  // the commits that the cut removes
	snapshot []byte
}

// run seals the pending edits and runs op. It takes the heads and, if one is due, a snapshot at
// once, because others may edit again before the change is written.
func (c *change) run(op operation, n attempt) (err error) {
	if err := c.sealGroup(); err != nil {
		return err
	}
	s := c.state
	locked := s.core.Locked()
	s.recordOwn("", commit.AuthorOf(c.key))
	if err := op(c); err != nil {
		return err
	}
	c.lockedChanged = s.core.Locked() != locked
	c.recordRest()
	c.early = len(c.own)
	if n == firstTry { // a correction that panics must not keep commits out
		if err := c.correct(); err != nil {
			return err
		}
	}
	c.steps = s.steps
	s.steps = nil
	if c.heads, err = s.core.Heads(); err != nil {
		return err
	}
	if c.base != nil || s.needsSnapshot(c.commits()) {
		c.snapshot, err = s.core.Snapshot()
	}
	return err
}

// add records commits made here.
func (c *change) add(blocks ...block.Block) {
	c.own = append(c.own, blocks...)
	c.state.blocks.keep(blocks...)
}

// commits returns all new commits, parents first.
func (c *change) commits() []block.Block {
	return slices.Concat(c.own[:c.early], c.report.Applied, c.own[c.early:])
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

// prepareEdit makes the commits that must precede an edit: merges, a new epoch, and keys for readers that lack them.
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
	c.state.blocks.keep(c.report.Applied...)
	c.appliedHeads, err = c.state.core.Heads()
	return err
}

// correct adds the corrections of undos and migrations that the change calls for. They reach the disk with their cause,
// so no crash can come between the two. A correction that cannot be made does not fail the change.
func (c *change) correct() error {
	core := c.state.core
	author := commit.AuthorOf(c.key)
	applied := c.report.Applied
	if len(c.own)+len(applied) == 0 || !core.CrossesUndo(applied) || core.Role(author) < commit.Write {
		return nil
	}

	for range correctionRoundsMax {
		c.uncorrected = c.openCorrections(applied)
		if _, err := c.sealAll(); err != nil {
			return err
		}
		applied = nil
		if c.uncorrected != nil || !core.CrossesUndo(applied) {
			break
		}
	}
	c.state.recordOwn("", author)
	return nil
}

// correctionRoundsMax has room for the repairs of one text that wait for each other: a withdrawal, a carried edit, and the
// correction of an undo. Any further ones wait for the next change.
const correctionRoundsMax = 3

// openCorrections makes their edits. It merges heads or starts an epoch only if there are any.
func (c *change) openCorrections(applied []block.Block) error {
	err := c.state.core.CorrectUndos(applied)
	if !errors.Is(err, crdt.ErrHeads) && !errors.Is(err, crdt.ErrEpoch) {
		return err
	}
	if err := c.prepareEdit(); err != nil {
		return err
	}
	return c.state.core.CorrectUndos(applied)
}
