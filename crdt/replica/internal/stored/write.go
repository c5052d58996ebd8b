package stored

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

// An Operation changes a document in memory, and records its commits in c for the write. If it panics, it runs once
// more on a state that is reloaded from disk.
type Operation func(c *Change) error

// Flush is the operation that adds nothing to the pending edits.
func Flush(*Change) error { return nil }

// writeInTurn is the one path by which commits reach the disk. It seals the pending edits, runs op, writes the commits
// of both atomically, and acknowledges the edits. The caller holds the turn. ctx can cancel the call only until memory
// has changed.
//
// After an error the state is reloaded from disk when it is next needed, and the returned change shows how far the call
// got.
func (d *Doc) writeInTurn(ctx context.Context, op Operation) (*Change, error) {
	d.writing.Store(true)
	defer d.writing.Store(false)

	c := new(Change)
	crash, err := callback.Recover(func() error {
		crashed, err := d.prepare(ctx, firstTry, c, op)
		if crashed {
			c = new(Change)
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

// IsWriting reports whether readers may see a change that [Hooks.NoteLog] has yet to hear of. Ask it before trusting
// what that hook has recorded.
func (d *Doc) IsWriting() bool { return d.writing.Load() }

// Write is writeInTurn for a caller that does not hold the turn.
func (d *Doc) Write(ctx context.Context, op Operation) error {
	if err := d.takeTurn(ctx); err != nil {
		return err
	}
	defer d.turn.Unlock()
	_, err := d.writeInTurn(ctx, op)
	return err
}

// KeepWork follows a Replace that has added commits to an earlier version. It makes the repeats that would have
// been written with those commits, had they been applied one by one.
func (t Turn) KeepWork(ctx context.Context, before []crdt.Head) error {
	_, err := t.Write(ctx, func(c *Change) error {
		c.Before, c.replaced = before, true
		return nil
	})
	return err
}

// prepare makes a change in memory.
func (d *Doc) prepare(ctx context.Context, n attempt, c *Change, op Operation) (crashed bool, err error) {
	s, err := d.loadAndLock(ctx)
	if err != nil {
		return false, err
	}
	defer d.mu.Unlock()
	*c = Change{State: s, group: s.group, Key: d.set.Key, Now: uint64(time.Now().UnixMilli()), Before: s.Tip.Heads}
	s.group = nil
	crashed, err = d.guard(ctx, s, n, func() error { return c.run(op, d.hooks, n) })
	if c.uncorrected != nil {
		d.set.Log.Warn("correct an undo or a migration after concurrent edits", "doc", d.id, "err", c.uncorrected)
	}
	if c.unrepeated != nil {
		d.set.Log.Error("keep the work of a removed or lost device", "doc", d.id, "err", c.unrepeated)
	}
	if err != nil {
		c.group.end(d.unwritten(err))
		d.drop(err)
	}
	return crashed, err
}

// loadAndLock returns the state with mu held. The caller holds the turn.
func (d *Doc) loadAndLock(ctx context.Context) (*State, error) {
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
func (d *Doc) persist(ctx context.Context, c *Change) (err error) {
	if err := d.rescueFromCommits(ctx, c); err != nil {
		d.fail(c.group, err)
		return err
	}
	if err := d.set.Dropped.Add(ctx, d.id, c.Dropped); err != nil { // before acknowledge wakes the callers of Wait
		d.fail(c.group, err)
		return err
	}
	s := c.State
	t := s.Tip
	t.Excluded += uint64(len(c.Report.Outside))
	if commits := c.commits(); len(commits) > 0 {
		if t, err = d.set.Store.Append(ctx, d.id, t, commits, c.heads, c.Offer); err != nil {
			d.fail(c.group, err)
			return err
		}
	}
	d.acknowledge(ctx, c, t)
	if c.Base != nil {
		if err := d.cut(ctx, s, c.Base); err != nil {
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
func (d *Doc) acknowledge(ctx context.Context, c *Change, t store.Tip) {
	s := c.State
	deltas := d.deltas(ctx, c)
	d.observers.publish(c.steps...)
	d.mu.Lock()
	defer d.mu.Unlock()
	defer c.group.end(nil) // last: an editor that stops the replica at once must find its announcement pending
	s.Blocks.written(c.commits())
	s.Tip = t
	d.noteState(s)
	var heads []crdt.Head
	if d.state != nil {
		heads = t.Heads
	}
	d.hooks.NoteWritten(c, heads)
	d.notify(deltas)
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

// A Change holds the results of one writeInTurn that are in memory and must be written to disk.
type Change struct {
	State *State
	Key   ed25519.PrivateKey // signs new commits
	Now   uint64             // their timestamp, in Unix milliseconds
	// Before is the version that the device had stored before it heard of the change.
	Before []crdt.Head

	group         *group        // the pending edits, or nil
	Own           []block.Block // commits made here
	early         int           // how many of them precede the applied ones; the others are repeats and corrections
	uncorrected   error         // why a correction was not made
	unrepeated    error         // why a repeat was not made
	Report        crdt.Report   // the result of applying commits made elsewhere
	AppliedHeads  []crdt.Head   // before the corrections
	heads         []crdt.Head
	steps         []Step // for followers
	replaced      bool   // another log has brought the change: see Turn.KeepWork
	lockedChanged bool   // the number of locked commits has changed

	// Each of these is nil unless it must be written too.
	Offer    *store.Offer // the ticket that the commits redeem
	Base     *crdt.Base   // where to cut the log
	Dropped  []commit.ID  // the commits that the cut removes
	snapshot []byte
}

// run seals the pending edits and runs op. It takes the heads and, if one is due, a snapshot at
// once, because others may edit again before the change is written.
func (c *Change) run(op Operation, hooks Hooks, n attempt) (err error) {
	if err := c.sealGroup(); err != nil {
		return err
	}
	s := c.State
	locked, amendments := s.Core.Locked(), s.Core.AmendmentCount()
	s.recordOwn("", commit.AuthorOf(c.Key))
	if err := op(c); err != nil {
		return err
	}
	c.early = len(c.Own)
	if len(c.Report.Applied) > 0 || c.replaced {
		c.unrepeated = hooks.Complete(c)
	}
	if s.Core.AmendmentCount() != amendments || len(c.Report.Void)+len(c.Report.Outside) > 0 || c.replaced {
		c.unrepeated = errors.Join(c.unrepeated, c.repeatAccepted())
	}
	c.lockedChanged = s.Core.Locked() != locked
	c.recordRest()
	if n == firstTry { // a correction that panics must not keep commits out
		if err := c.correct(); err != nil {
			return err
		}
	}
	c.steps = s.steps
	s.steps = nil
	if c.heads, err = s.Core.Heads(); err != nil {
		return err
	}
	if c.Base != nil || s.needsSnapshot(c.commits()) {
		c.snapshot, err = s.Core.Snapshot()
	}
	return err
}

// Add records commits made here.
func (c *Change) Add(blocks ...block.Block) {
	c.Own = append(c.Own, blocks...)
	c.State.Blocks.Keep(blocks...)
}

// commits returns all new commits, parents first.
func (c *Change) commits() []block.Block {
	return slices.Concat(c.Own[:c.early], c.Report.Applied, c.Own[c.early:])
}

// sealGroup takes over the commits of the pending edits, and seals the one that is still open.
func (c *Change) sealGroup() error {
	if c.group == nil {
		return nil
	}
	c.Own = c.group.own
	b, head, err := c.State.Core.Seal(c.Key, c.Now)
	if err == nil && b.Size() > 0 {
		c.Add(b)
		c.group.sealed(head.ID)
	}
	return err
}

// SealAll seals edits that may need several commits, and returns the last, or the zero ID.
func (c *Change) SealAll() (last commit.ID, err error) {
	for {
		b, head, err := c.State.Core.Seal(c.Key, c.Now)
		if err != nil || b.Size() == 0 {
			return last, err
		}
		c.Add(b)
		last = head.ID
	}
}

// MergeHeads makes empty commits until one commit can follow all heads.
func (c *Change) MergeHeads() error { return c.Repeat(c.State.Core.Merge) }

// PrepareEdit makes the commits that must precede an edit: merges, a new epoch, and keys for readers that lack them.
func (c *Change) PrepareEdit() error {
	if err := c.MergeHeads(); err != nil {
		return err
	}
	if err := c.Rekey(); err != nil {
		return err
	}
	return c.Supply()
}

// Apply applies commits made elsewhere.
func (c *Change) Apply(blocks []block.Block, heads []crdt.Head) (err error) {
	if len(blocks)+len(heads) == 0 {
		return nil
	}
	if c.Report, err = c.State.Core.Apply(blocks, heads); err != nil {
		return err
	}
	c.State.Blocks.Keep(c.Report.Applied...)
	c.AppliedHeads, err = c.State.Core.Heads()
	return err
}

// repeatAccepted repeats the stored edits that the change has voided. The repeat reaches the disk with its cause, and no
// watcher sees the state in between. One that cannot be made does not fail the change, since a removal must hold.
func (c *Change) repeatAccepted() error {
	edits, err := c.State.Core.RepeatAccepted(store.IDs(c.Before)...)
	if err != nil || len(edits) == 0 {
		return err
	}
	if _, err := c.SealAll(); err != nil {
		return err
	}

	slices.SortFunc(edits, commit.ID.Compare)
	c.Report.Void = slices.DeleteFunc(c.Report.Void, func(id commit.ID) bool {
		_, isKept := slices.BinarySearchFunc(edits, id, commit.ID.Compare)
		return isKept
	})
	return nil
}

// correct adds the corrections of undos and migrations that the change calls for. They reach the disk with their cause,
// so no crash can come between the two. A correction that cannot be made does not fail the change.
func (c *Change) correct() error {
	core := c.State.Core
	author := commit.AuthorOf(c.Key)
	applied := c.Report.Applied
	if len(c.Own)+len(applied) == 0 && !c.State.owesCorrection {
		return nil
	}
	c.State.owesCorrection = false
	if !core.CrossesUndo(applied) || core.Role(author) < commit.Write {
		return nil
	}

	for range correctionRoundsMax {
		c.uncorrected = c.openCorrections(applied)
		if _, err := c.SealAll(); err != nil {
			return err
		}
		applied = nil
		if c.uncorrected != nil || !core.CrossesUndo(applied) {
			break
		}
	}
	c.State.owesCorrection = c.uncorrected != nil
	c.State.recordOwn("", author)
	return nil
}

// CorrectSoon tries again, in the background, the corrections that the last change could not make. mu is held.
func (d *Doc) CorrectSoon(s *State) {
	if !s.owesCorrection {
		return
	}
	d.set.Spawn(func() {
		if err := d.Write(context.Background(), Flush); err != nil {
			d.set.Log.Debug("write postponed corrections", "doc", d.id, "err", err)
		}
	})
}

// correctionRoundsMax has room for the repairs of one text that wait for each other: a withdrawal, a carried edit, and the
// correction of an undo. Any further ones wait for the next change.
const correctionRoundsMax = 3

// openCorrections makes their edits. It merges heads or starts an epoch only if there are any.
func (c *Change) openCorrections(applied []block.Block) error {
	err := c.State.Core.CorrectUndos(applied)
	if !errors.Is(err, crdt.ErrHeads) && !errors.Is(err, crdt.ErrEpoch) {
		return err
	}
	if err := c.PrepareEdit(); err != nil {
		return err
	}
	return c.State.Core.CorrectUndos(applied)
}

// Rekey starts a new epoch if an edit needs one.
func (c *Change) Rekey() error { return c.Repeat(c.State.Core.Rekey) }

// Supply wraps keys for the readers that lack them.
func (c *Change) Supply() error { return c.Repeat(c.State.Core.Supply) }

// Repeat calls next and adds its commit, until next makes none.
func (c *Change) Repeat(next func(ed25519.PrivateKey, uint64) (block.Block, crdt.Head, error)) error {
	for {
		b, _, err := next(c.Key, c.Now)
		if err != nil || b.Size() == 0 {
			return err
		}
		c.Add(b)
	}
}
