package stored

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// A snapshot lets a load skip all of the log but its tail. It is a cache beside the log and never replaces it, so an
// unusable snapshot is simply ignored. A document has at most one.
//
// A snapshot is written when the tail has grown long in proportion to the previous one. All such snapshots of a
// document together therefore cost at most about as many bytes as its log. One is also written when a document with
// more than a short tail is evicted or closed.
const (
	// tailFactor is the largest ratio of the tail's size to the snapshot's.
	tailFactor = 2
	// tailSizeMin is the size in bytes up to which a tail never causes a snapshot. Applying it takes milliseconds.
	tailSizeMin = 256 << 10
	// commitCost is how many bytes of a snapshot each commit of the tail pays for while the document has followers: about
	// the page that its own write has synced. tailCountMin is the number of commits up to which that rule does not apply.
	commitCost   = 4 << 10
	tailCountMin = 4 << 10
	// evictCountMin is how many commits the tail must have for a snapshot at eviction. The tail's size times
	// evictFactor must also exceed the snapshot's: a byte of the tail takes some twenty times as long to load as a byte
	// of a snapshot.
	evictCountMin = 4
	evictFactor   = 64
)

// snapshotInfo describes the snapshot on disk. It is zero if there is none.
type snapshotInfo struct {
	count uint64 // commits that it covers
	log   uint64 // the size of those commits in bytes
	size  uint64 // its own size in bytes
}

// needsSnapshot reports whether the log outgrows its snapshot with these further commits.
//
// A small commit takes far longer to apply than its size suggests. A document with followers is open in an app, which
// may be killed, and whose user then waits for the load. Its tail is therefore limited in commits too.
func (s *State) needsSnapshot(added []block.Block) bool {
	if size := s.Tip.Size + store.SizeOf(added) - s.saved.log; size > max(tailSizeMin, tailFactor*s.saved.size) {
		return true
	}
	count := s.Tip.End + uint64(len(added)) - max(s.saved.count, s.Tip.First)
	return s.recorded != nil && count > max(tailCountMin, s.saved.size/commitCost)
}

// worthReplacing reports whether to take a new snapshot before the document leaves memory.
func (s snapshotInfo) worthReplacing(t store.Tip) bool {
	return t.End >= s.count+evictCountMin && evictFactor*(t.Size-s.log) > s.size
}

// loadSnapshot computes the state from the snapshot and the tail of the log, which ends at t. It
// fails with store.ErrNoSnapshot if there is no snapshot.
func (d *Doc) loadSnapshot(ctx context.Context, t store.Tip) (*State, error) {
	of, data, err := d.set.Store.Snapshot(ctx, d.id)
	if err != nil {
		return nil, err
	}
	if of.First != t.First || of.BaseParts != t.BaseParts {
		return nil, store.ErrNoSnapshot // it is older than the log's beginning
	}
	if of.End > t.End {
		return nil, fmt.Errorf("the snapshot has %d commits, the log %d: %w", of.End, t.End, store.ErrDamaged)
	}

	blocks := NewBlockCache(d.set.Store)
	core, err := crdt.Restore(data, of.Heads, d.set.Author, blocks)
	if err == nil {
		err = core.Unlock(d.set.Key)
	}
	if err != nil {
		return nil, err
	}

	// The snapshot matches the start of the log if it has as many commits, and its heads are among them.
	if core.ID() != d.id || uint64(core.Len()) != of.Len() {
		return nil, fmt.Errorf("snapshot of %s with %d commits, not %d: %w", core.ID(), core.Len(), of.Len(), store.ErrDamaged)
	}
	heads, err := core.Heads()
	if err != nil {
		return nil, err
	}
	for _, h := range heads {
		if doc, n, err := d.set.Store.Find(ctx, h.ID); err != nil || doc != d.id || n >= of.End {
			return nil, fmt.Errorf("snapshot of another log: head %s: %w", h.ID, errors.Join(err, store.ErrDamaged))
		}
	}

	s := &State{Core: core, Blocks: blocks, Tip: t, saved: snapshotInfo{of.End, of.Size, uint64(len(data))}}
	s.Tip.Excluded = of.Excluded
	return s, d.applyLog(ctx, s, of.End)
}

// applyLog applies the log from entry first to its end. It goes from tip to tip, since each tip holds the signed
// heads that prove the commits before it.
func (d *Doc) applyLog(ctx context.Context, s *State, first uint64) error {
	if err := d.repairLog(ctx, s.Tip); err != nil {
		return err
	}
	if first == s.Tip.End {
		return nil
	}

	tips, err := d.set.Store.Marks(ctx, d.id, s.Tip)
	if err != nil {
		return err
	}
	for _, end := range tips {
		if end.End <= first {
			continue
		}
		var blocks []block.Block
		err := d.set.Store.Read(ctx, d.id, first, end.End, func(b block.Block) error { blocks = append(blocks, b); return nil })
		if err != nil {
			return err
		}
		report, err := s.Core.Apply(blocks, end.Heads)
		if err != nil {
			return err
		}

		// Every entry up to this tip must now be applied or excluded, or else the log is damaged.
		s.Tip.Excluded += end.End - first - uint64(len(blocks)) + outside(report)
		got, want := uint64(s.Core.Len())+s.Tip.Excluded, end.End-s.Tip.First
		if got < want && pastHorizon(s.Core, end.Heads) {
			s.Tip.Excluded += want - got // no head leads to an excluded branch, so it was never applied
		} else if got != want {
			return fmt.Errorf("only %d of %d commits can be applied: %w", got, want, store.ErrDamaged)
		}
		first = end.End
	}
	return nil
}

// pastHorizon reports whether a horizon is in effect and all these heads are applied.
func pastHorizon(core *crdt.Doc, heads []crdt.Head) bool {
	_, ok := core.Horizon()
	return ok && !Lacks(core, heads)
}

// outside returns how many commits of the log a horizon has excluded from the document, according to a report.
func outside(report crdt.Report) (n uint64) {
	for _, x := range report.Rejected {
		if errors.Is(x.Err, crdt.ErrBeforeHorizon) {
			n++
		}
	}
	return n + uint64(len(report.Outside))
}

// saveSnapshot writes a snapshot taken at s.tip. The caller holds the turn. A failure is only
// logged: it makes the next load slower, and loses nothing.
func (d *Doc) saveSnapshot(ctx context.Context, s *State, data []byte) {
	t := s.Tip
	if err := d.set.Store.PutSnapshot(ctx, d.id, t, data); err != nil {
		d.set.Log.Info("write snapshot of document", "doc", d.id, "err", err)
		return
	}
	s.saved = snapshotInfo{t.End, t.Size, uint64(len(data))}
}

// snapshotBeforeEviction writes a snapshot of a document that is about to leave memory, if that is worthwhile. The
// caller holds the turn. ctx limits the wait for the document, not the write.
func (d *Doc) snapshotBeforeEviction(ctx context.Context) {
	s, data, err := d.encodeSnapshot(ctx)
	if err != nil {
		d.set.Log.Info("encode snapshot of document", "doc", d.id, "err", err)
	} else if data != nil {
		d.saveSnapshot(context.WithoutCancel(ctx), s, data)
	}
}

// encodeSnapshot returns a snapshot of the loaded state, or nil if none is worth writing.
func (d *Doc) encodeSnapshot(ctx context.Context) (s *State, data []byte, err error) {
	if err := d.mu.Take(ctx); err != nil {
		return nil, nil, err
	}
	defer d.mu.Unlock()
	s = d.state
	if s == nil || s.group != nil || !s.saved.worthReplacing(s.Tip) {
		return s, nil, nil
	}
	_, err = d.guard(ctx, s, firstTry, func() (err error) { data, err = s.Core.Snapshot(); return err })
	return s, data, err
}
