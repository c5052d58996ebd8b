// Package compaction decides when a stored document names a horizon, agrees to one, and drops the history before it.
// private.go has the steps of version 2, auto.go their schedule, keepers.go their wait after a removal, and public.go those of version 1.
//
// Invariant: a private document keeps its history for Options.Wait after a horizon has taken effect, unless a caller
// waives that.
package compaction

import (
	"errors"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// horizonMin is how many commits must follow a horizon before the next one is named. Each horizon costs two commits,
// and every replica must compute its base.
const horizonMin = 16

// Result describes how much of a document's history this node has dropped.
// replica.Compaction documents it.
type Result struct {
	Horizon   commit.ID
	Forgotten int
	Pending   commit.ID
	Awaited   []commit.Author
	Due       time.Time
	Reason    string
}

// retire erases the content of deleted items, and names a horizon.
func retire(c *stored.Change) error {
	core := c.State.Core
	if core.Role(commit.AuthorOf(c.Key)) >= commit.Manage {
		err := core.EraseDeleted()
		if errors.Is(err, crdt.ErrEpoch) {
			err = errors.Join(c.PrepareEdit(), core.EraseDeleted())
		}
		if err == nil {
			_, err = c.SealAll()
		}
		if err != nil {
			return err
		}
	}
	blocks, _, err := core.Retire(c.Key, c.Now)
	c.Add(blocks...)
	if err != nil {
		return err
	}
	return leaveTrails(c)
}

// leaveTrails keeps cursors valid beyond the pending horizon and the one in effect. The manager that names a horizon
// does that, unless it runs release 0.3.0, so the other writers check before they agree and before they compact.
func leaveTrails(c *stored.Change) error {
	current, _ := c.State.Core.Horizon()
	if err := leaveTrail(c, current); err != nil {
		return err
	}
	pending, _, _ := c.State.Core.Pending()
	return leaveTrail(c, pending)
}

func leaveTrail(c *stored.Change, horizon commit.ID) error {
	core := c.State.Core
	if core.Locked() > 0 || core.Role(commit.AuthorOf(c.Key)) < commit.Write {
		return nil
	}
	needed, err := core.NeedsTrail(horizon)
	if err != nil || !needed {
		return err
	}
	if err := c.PrepareEdit(); err != nil {
		return err
	}
	if err := core.LeaveTrail(horizon); err != nil {
		return err
	}
	_, err = c.SealAll()
	return err
}
