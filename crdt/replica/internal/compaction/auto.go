package compaction

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// Run takes the two steps that otherwise need a call of Compact: it names a horizon for a document that is
// in memory anyway, and drops a history whose wait has ended. An idle document costs one small read in each duePeriod.
const (
	// A history is long from this many commits, or this many bytes. A shorter one is worth less than its authors and
	// versions.
	longCount = 256
	longSize  = 1 << 20
	// namePeriod is the mean time between two looks at the documents in memory. It varies, so that managers who receive
	// the same commit do not all name a horizon.
	namePeriod = 10 * time.Second
	// duePeriod lies between two looks at the stored horizons.
	duePeriod = time.Hour
	// attemptsMax limits each step per document and Options.Wait. An attempt may replay the history, and any
	// writer can cancel a horizon.
	attemptsMax = 30
)

var errKeeper = errors.New("a keeper has not answered since a removal or demotion")

// Docs lists the documents that Run may compact.
type Docs interface {
	Listed() []*Doc
	Loaded() []*Doc // those that are in memory
}

// A compactor compacts a replica's private documents, one at a time.
type compactor struct {
	o              Options
	docs           Docs
	namings, drops attempts
	looked         time.Time // at the stored horizons
}

// attempts holds the time until which a step is not repeated for a document.
type attempts map[commit.ID]time.Time

// Run compacts documents until ctx ends. It rests while the replica is offline, where it could not hear of a
// commit that cancels a horizon.
func Run(ctx context.Context, o Options, online *netswitch.Switch, docs Docs) {
	c := compactor{o: o, docs: docs, namings: make(attempts), drops: make(attempts)}
	online.WhileOnline(ctx, func(ctx context.Context) {
		for backoff.Sleep(ctx, namePeriod/2+rand.N(namePeriod)) {
			c.dropDue(ctx)
			for _, d := range docs.Loaded() {
				c.nameIfLong(ctx, d)
			}
		}
	})
}

// dropDue drops the histories whose wait has ended.
func (c *compactor) dropDue(ctx context.Context) {
	if time.Since(c.looked).Abs() < min(duePeriod, c.o.Wait) {
		return
	}
	for _, d := range c.docs.Listed() {
		next, err := d.set.Store.Horizon(ctx, d.stored.ID())
		if ctx.Err() != nil {
			return
		}
		if err != nil || !d.isDue(next) { // an unreadable record is tried again in the next period
			continue
		}
		c.attempt(ctx, c.drops, d, func() error {
			if _, err := d.compactAfter(ctx, vote, false); err != nil {
				return err
			}
			return d.stored.Sweep()
		})
		c.nameIfLong(ctx, d) // before further documents displace it from memory
	}

	c.looked = wallClock()
	c.namings.prune()
	c.drops.prune()
}

// nameIfLong names a horizon for a document that needs one.
func (c *compactor) nameIfLong(ctx context.Context, d *Doc) {
	if !d.wantsHorizon.Load() {
		return
	}
	c.attempt(ctx, c.namings, d, func() error { return d.nameHorizon(ctx) })
}

// attempt takes a step for a document, unless that was tried recently.
func (c *compactor) attempt(ctx context.Context, recent attempts, d *Doc, step func() error) {
	if ctx.Err() != nil || time.Now().Before(recent[d.stored.ID()]) {
		return
	}
	err := step()
	if ctx.Err() != nil || d.stored.Forgotten() {
		return
	}
	rest := c.o.Wait / attemptsMax
	if errors.Is(err, errKeeper) { // the attempt has replayed nothing
		rest = min(rest, duePeriod)
	}
	recent[d.stored.ID()] = wallClock().Add(rest)
	if err != nil {
		d.set.Log.Info("compact document automatically", "doc", d.stored.ID(), "err", err)
	}
}

func (a attempts) prune() {
	for id, until := range a {
		if time.Now().After(until) {
			delete(a, id)
		}
	}
}

// wallClock returns the time without its monotonic reading, which stands still while a device sleeps.
func wallClock() time.Time { return time.Now().Round(0) }

// needsHorizon reports whether the history is long, no horizon is under way, and this device may name one. mu is held.
func (d *Doc) needsHorizon(s *stored.State) bool {
	core := s.Core
	isLong := core.Recent() >= longCount || (core.Recent() >= horizonMin && s.Tip.Size >= longSize)
	if !isLong || core.Locked() > 0 || !rules.Manages(core.Role(d.set.Author)) {
		return false
	}
	at, _ := core.Horizon()
	_, _, pending := core.Pending()
	return !pending && !hasHistory(core, at)
}

// nameHorizon names a horizon, unless the content is too large for a base or another manager has been faster.
//
// A document that has not changed since the start may be an old backup. A commit on it would fork this device's history,
// and might need what the others have dropped, so it must sync first.
func (d *Doc) nameHorizon(ctx context.Context) error {
	unchanged, err := stored.Query(ctx, d.stored, func(s *stored.State) bool { return s.Tip.End == d.horizon.firstEnd })
	if err == nil && unchanged {
		err = d.members.Sync(ctx)
	}
	if err == nil {
		err = d.stored.CheckRemoved()
	}
	if err == nil {
		err = d.hearKeepers(ctx)
	}
	if err != nil {
		return err
	}

	awaitsKeeper := false
	_, err = d.writeAndPickHorizon(ctx, func(c *stored.Change) error {
		if !d.needsHorizon(c.State) || d.horizon.gauge.read(c.State) == Full {
			return nil
		}
		awaitsKeeper = len(d.horizon.hearings.unheard(c.State.Core)) > 0
		return d.voteAndName(c)
	}, false)
	if err == nil && awaitsKeeper {
		return errKeeper
	}
	return err
}
