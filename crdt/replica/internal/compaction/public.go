package compaction

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// In version 1 only a founder names a horizon, and each writer agrees by its next commit. The horizon then excludes every
// commit that does not follow it, so the history before it is never needed again.

// Public compacts a document of version 1, which never waits.
func Public(ctx context.Context, d *stored.Doc) (c Result, err error) {
	var forgotten int
	err = d.Write(ctx, func(c *stored.Change) (err error) { forgotten, err = cutAtHorizon(c); return err })
	if err == nil {
		err = d.Use(context.WithoutCancel(ctx), func(s *stored.State) (err error) {
			c = Result{Forgotten: forgotten}
			if origin, err := s.Core.Origin(); err == nil {
				c.Horizon = origin.At
			}
			c.Pending, c.Awaited, _ = s.Core.Pending()
			if forgotten == 0 {
				c.Reason, err = explainCompaction(d, s.Core)
			}
			return err
		})
	}
	return c, err
}

// explainCompaction returns why Compact has forgotten nothing.
func explainCompaction(d *stored.Doc, core *crdt.Doc) (reason string, err error) {
	_, awaited, pending := core.Pending()
	founders, me := core.Founders(), d.Set().Author
	switch {
	case core.Len() == 0:
		return "", store.ErrEmpty
	case len(awaited) > 0:
		return fmt.Sprintf("the horizon awaits %d of the writers: each must edit or compact the document, or lose the role", len(awaited)), nil
	case pending:
		return "every writer has seen the horizon, and one of them must now edit or compact the document once more", nil
	case len(founders) == 0:
		return "", fmt.Errorf("%w: only a manager since the first commit can name a horizon, and none is left; "+
			"Doc.Fork makes a copy without the history: %s", crdt.ErrRole, d.ForkCommand(nil))
	case core.Recent() < horizonMin:
		return fmt.Sprintf("the history is too short: a horizon needs %d new commits, and there are %d", horizonMin, core.Recent()), nil
	case slices.Contains(founders, me):
		return "the horizon was abandoned because a writer committed without seeing it: compact again", nil
	}
	reason = fmt.Sprintf("only a manager since the first commit can name a horizon: %s must compact the document first", founders[0])
	if core.Role(me) == commit.Manage {
		return "", fmt.Errorf("%w: %s; or Doc.Fork makes a copy without the history: %s", crdt.ErrRole, reason, d.ForkCommand(nil))
	}
	return reason, nil
}

// cutAtHorizon advances the horizon, drops the history before it from memory, and returns the number of
// commits dropped.
func cutAtHorizon(c *stored.Change) (forgotten int, err error) {
	if err := advanceHorizon(c); err != nil {
		return 0, err
	}
	core := c.State.Core
	before, _ := core.Origin() // zero if it was never compacted
	gone, err := core.Compact()
	if err != nil || !core.Compacted() {
		return 0, err
	}
	base, err := core.Origin()
	if err != nil || base.At == before.At {
		return 0, err
	}
	c.Base, c.Dropped = &base, gone
	return len(gone), nil
}

// advanceHorizon agrees to the pending horizon and names the next, as far as this author may.
func advanceHorizon(c *stored.Change) error {
	core := c.State.Core
	if core.Role(commit.AuthorOf(c.Key)) >= commit.Write {
		if err := c.MergeHeads(); err != nil {
			return err
		}
	}
	if err := leaveTrails(c); err != nil {
		return err
	}
	b, _, err := core.Agree(c.Key, c.Now)
	if err != nil {
		return err
	}
	if b.Size() > 0 {
		c.Add(b)
	}
	if _, _, pending := core.Pending(); pending || core.Recent() < horizonMin {
		return nil
	}
	err = retire(c)
	if errors.Is(err, crdt.ErrRole) {
		return nil // only founders name horizons: see explainCompaction
	}
	return err
}
