package compaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

const (

	// baseRetryTime is how long a keeper waits before it asks the members for a base again.
	baseRetryTime = time.Hour
)

// Options are the same for all documents of a replica.
type Options struct {
	Wait time.Duration // for which the history stays after a horizon has taken effect
	Auto bool          // Run is to name horizons
}

// Doc is the compaction of one private document. It is safe for concurrent use.
type Doc struct {
	o        Options
	stored   *stored.Doc
	set      *stored.Set
	members  *membersync.Doc
	isKeeper func() bool

	wantsHorizon atomic.Bool   // the last result of needsHorizon, which can be read without keeping the document loaded
	horizon      *horizonWatch // nil until the document is first loaded
}

// New returns the compaction of a document. isKeeper reports whether this device stores it as its keeper.
func New(o Options, d *membersync.Doc, isKeeper func() bool) *Doc {
	doc := d.Stored()
	return &Doc{o: o, stored: doc, set: doc.Set(), members: d, isKeeper: isKeeper}
}

// horizonWatch is a private document's progress towards compaction. The document's mu guards it.
type horizonWatch struct {
	next        store.Horizon // as on disk, or zero if unread
	scheduledAt uint64        // the end of the log when maintainHorizon was last scheduled
	asked       time.Time     // when a keeper last asked for a base
	firstEnd    uint64        // the end of the log when this process first saw it
	gauge       gauge
	hearings    hearings
}

// isDue reports whether the wait for a horizon has ended.
func (d *Doc) isDue(h store.Horizon) bool {
	return h.At != (commit.ID{}) && time.Since(h.Seen) >= d.o.Wait
}

// Compact votes, drops the history that is due, and names the next horizon.
func (d *Doc) Compact(ctx context.Context, now bool) (Result, error) {
	if err := d.hearKeepers(ctx); err != nil {
		return Result{}, err
	}
	return d.compactAfter(ctx, d.voteAndName, now)
}

// compactAfter writes op, and drops the history that is due.
func (d *Doc) compactAfter(ctx context.Context, op stored.Operation, now bool) (c Result, err error) {
	next, err := d.writeAndPickHorizon(ctx, op, now)
	if err != nil {
		return c, err
	}

	// Drop the history once the wait has ended, or at once if now is set. A replica without the key, such as a keeper,
	// cannot compute the base and gets it from a member.
	keyless := false
	forced := now && next.At != (commit.ID{})
	if forced || d.isDue(next) {
		c.Forgotten, err = d.dropHistory(ctx, func(core *crdt.Doc) (crdt.Base, error) { return core.BaseAt(next.At) })
		keyless = errors.Is(err, crdt.ErrLocked)
		if keyless {
			c.Forgotten, err = d.dropWithMembersBase(ctx)
		}
		if err == nil {
			next, err = d.writeAndPickHorizon(context.WithoutCancel(ctx), stored.Flush, false)
		}
		if err != nil {
			return c, err
		}
	}

	// Report the resulting state, even if ctx has ended meanwhile.
	if next.At != (commit.ID{}) {
		c.Due = next.Seen.Add(d.o.Wait)
	}
	err = d.stored.Use(context.WithoutCancel(ctx), func(s *stored.State) (err error) {
		if origin, err := s.Core.Origin(); err == nil {
			c.Horizon = origin.At
		}
		c.Pending, c.Awaited, _ = s.Core.Pending()
		if c.Forgotten == 0 {
			c.Reason, err = d.explainWait(s.Core, c, keyless)
		}
		return err
	})
	return c, err
}

// explainWait returns why Compact has dropped nothing.
func (d *Doc) explainWait(core *crdt.Doc, c Result, keyless bool) (string, error) {
	switch {
	case core.Len() == 0:
		return "", store.ErrEmpty
	case keyless:
		return "this node cannot read the document, and no connected member has compacted it: compact it on a member first", nil
	case !c.Due.IsZero():
		return fmt.Sprintf("the horizon is in effect, and its history stays until %s in case of a recovery or an old backup: compact again then",
			c.Due.UTC().Format(time.RFC3339)), nil
	case core.Locked() > 0 && core.Role(d.set.Author) >= commit.Write:
		return "some commits are waiting for a key: sync with another writer, and compact again", nil
	case len(c.Awaited) > 0:
		return fmt.Sprintf("the horizon awaits the votes of %d of the writers: each must sync the document, or be removed", len(c.Awaited)), nil
	case core.Recent() < horizonMin:
		return fmt.Sprintf("the history is too short: a horizon needs %d new commits, and there are %d", horizonMin, core.Recent()), nil
	}
	if keepers := d.horizon.hearings.unheard(core); len(keepers) > 0 && rules.Manages(core.Role(d.set.Author)) {
		return explainKeepers(keepers), nil
	}
	return "only a manager can name a horizon: one must compact the document first", nil
}

// vote votes for the pending horizon, if its digest is right.
func vote(c *stored.Change) error {
	if core := c.State.Core; core.Locked() > 0 || core.Role(commit.AuthorOf(c.Key)) < commit.Write {
		return nil
	}
	if err := leaveTrails(c); err != nil {
		return err
	}
	return cmp.Or(c.MergeHeads(), c.Repeat(c.State.Core.Agree))
}

// voteAndName also names a horizon, if none is pending, the keepers are heard, and this author may.
func (d *Doc) voteAndName(c *stored.Change) error {
	core := c.State.Core
	if err := vote(c); err != nil {
		return err
	}
	if _, _, pending := core.Pending(); pending || core.Recent() < horizonMin || len(d.horizon.hearings.unheard(core)) > 0 {
		return nil
	}
	err := retire(c)
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrLocked) {
		return nil // see explainWait
	}
	return cmp.Or(err, c.Supply())
}

// writeAndPickHorizon writes op, and returns the horizon to compact at next, or zero. Unless newest is set, it picks
// the one that has waited longest, so that frequent horizons do not put compaction off for ever.
func (d *Doc) writeAndPickHorizon(ctx context.Context, op stored.Operation, newest bool) (next store.Horizon, err error) {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return next, err
	}
	defer turn.End()
	if _, err := turn.Write(ctx, op); err != nil {
		return next, err
	}
	ctx = context.WithoutCancel(ctx)
	saved, err := d.set.Store.Horizon(ctx, d.stored.ID())
	if err != nil {
		return next, err
	}
	err = turn.Use(ctx, func(s *stored.State) error {
		if at, _ := s.Core.Horizon(); hasHistory(s.Core, saved.At) && (!newest || at == saved.At) {
			next = saved
		} else if hasHistory(s.Core, at) {
			next = store.Horizon{At: at, Seen: time.Now()}
		}
		d.horizon.next = next
		return nil
	})
	if err != nil || next.At == saved.At {
		return next, err
	}

	// The zero horizon is stored too, or automatic compaction would keep loading the document.
	return next, d.set.Store.PutHorizon(ctx, d.stored.ID(), next)
}

// hasHistory reports whether a horizon is in effect, and has commits before it.
func hasHistory(core *crdt.Doc, at commit.ID) bool {
	return core.InEffect(at) && !core.BeginsWith(at)
}

// dropHistory compacts at a base, and returns the number of commits dropped.
func (d *Doc) dropHistory(ctx context.Context, baseOf func(*crdt.Doc) (crdt.Base, error)) (forgotten int, err error) {
	var refused error
	err = d.stored.Write(ctx, func(c *stored.Change) error {
		core := c.State.Core
		var base crdt.Base
		base, refused = baseOf(core)
		if refused != nil {
			return nil // the pending edits of others must still be written
		}

		if err := leaveTrail(c, base.At); err != nil {
			return err
		}
		gone, err := core.CompactTo(base)
		nothingToDrop := err == nil && len(gone) == 0
		if nothingToDrop || errors.Is(err, crdt.ErrMissing) {
			return nil
		}
		if err == nil {
			base, err = core.Origin()
		}
		c.Base, c.Dropped = &base, gone
		forgotten = len(gone)
		return err
	})

	if errors.Is(refused, crdt.ErrMissing) { // a commit has just cancelled the horizon
		refused = nil
	}
	if err := cmp.Or(err, refused); err != nil {
		return 0, err
	}
	return forgotten, nil
}

// dropWithMembersBase compacts without a key. The digest that the writers have voted for proves the base.
func (d *Doc) dropWithMembersBase(ctx context.Context) (forgotten int, err error) {
	circle, err := d.members.Mesh().ReadCircle(ctx)
	if err != nil || circle.Len() == 0 || !d.members.Station().Online() {
		return 0, err
	}
	for _, p := range d.members.Mesh().Reachable(ctx, circle) {
		var base *crdt.Base
		err := d.members.Station().WithSlot(ctx, func() (err error) { base, err = d.members.Carrier().FetchBase(ctx, p); return err })
		if err != nil {
			d.set.Log.Info("fetch base of document", "doc", d.stored.ID(), "peer", p, "err", err)
		}
		if base == nil {
			continue
		}
		if n, err := d.dropHistory(ctx, func(*crdt.Doc) (crdt.Base, error) { return *base, nil }); n > 0 || err != nil {
			return n, err
		}
	}
	return 0, ctx.Err()
}

// MaintainHorizonSoon schedules maintainHorizon if this node owes a vote, a horizon has newly taken effect, or a
// keeper's compaction is due. It also tells automatic compaction of a long history. mu is held.
func (d *Doc) MaintainHorizonSoon(s *stored.State) {
	if d.horizon == nil {
		d.horizon = &horizonWatch{hearings: make(hearings)}
	}
	w, core := d.horizon, s.Core
	w.firstEnd = cmp.Or(w.firstEnd, s.Tip.End)
	d.wantsHorizon.Store(d.o.Auto && d.needsHorizon(s))

	at, _ := core.Horizon()
	_, awaited, _ := core.Pending()
	waits := hasHistory(core, w.next.At)
	unseen := !waits && hasHistory(core, at)
	due := waits && d.isDue(w.next) && time.Since(w.asked) >= baseRetryTime && d.isKeeper()
	hasWork := unseen || due || slices.Contains(awaited, d.set.Author)
	if !hasWork || w.scheduledAt == s.Tip.End {
		return
	}
	if !d.members.Station().Background(func(ctx context.Context) { d.maintainHorizon(ctx, due || unseen) }) {
		return
	}
	w.scheduledAt = s.Tip.End
	if due {
		w.asked = time.Now()
	}
}

// maintainHorizon votes for the pending horizon, and starts the wait of one that has taken effect. A keeper also
// compacts, as it has no user to ask for that.
func (d *Doc) maintainHorizon(ctx context.Context, mayCompact bool) {
	next, err := d.writeAndPickHorizon(ctx, vote, false)
	if err == nil && mayCompact && d.isDue(next) && d.isKeeper() {
		_, err = d.Compact(ctx, false)
		if err == nil {
			err = d.stored.AwaitSweep(ctx)
		}
	}
	if err != nil && ctx.Err() == nil && !d.stored.Forgotten() {
		d.set.Log.Info("advance horizon of document", "doc", d.stored.ID(), "err", err)
	}
}
