package compaction

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// A keeper may be the only device with edits that a revocation has voided, and it can repeat them only while the others have
// the history. It has no vote, so a manager syncs with it before naming a horizon that follows the revocation.

// hearings holds the outcome of the last sync with each keeper that was asked.
type hearings map[commit.Author]hearing

type hearing struct {
	amendments int // how many the document had before the sync
	answered   bool
}

// unheard returns the keepers that keep this device from naming a horizon, sorted.
func (h hearings) unheard(core *crdt.Doc) []commit.Author {
	current := hearing{amendments: core.AmendmentCount(), answered: true}
	return slices.DeleteFunc(inspect.KeepersToHear(core), func(keeper commit.Author) bool { return h[keeper] == current })
}

// silent returns those of them that have failed to answer.
func (h hearings) silent(core *crdt.Doc) []commit.Author {
	return slices.DeleteFunc(h.unheard(core), func(keeper commit.Author) bool {
		last, asked := h[keeper]
		return !asked || last.answered
	})
}

// hearKeepers syncs with the unheard keepers, if this device could otherwise name a horizon. A silent keeper is no error.
func (d *Doc) hearKeepers(ctx context.Context) error {
	var keepers []commit.Author
	var amendments int
	err := d.stored.Use(ctx, func(s *stored.State) error {
		if s.Core.Recent() >= horizonMin && rules.Manages(s.Core.Role(d.set.Author)) {
			keepers, amendments = d.horizon.hearings.unheard(s.Core), s.Core.AmendmentCount()
		}
		return nil
	})
	if err != nil || len(keepers) == 0 {
		return err
	}

	failures := make([]error, len(keepers))
	var syncs sync.WaitGroup
	for i, keeper := range keepers {
		syncs.Go(func() { failures[i] = d.members.Hear(ctx, keeper) })
	}
	syncs.Wait()

	return d.stored.Use(context.WithoutCancel(ctx), func(*stored.State) error {
		for i, keeper := range keepers {
			d.horizon.hearings[keeper] = hearing{amendments: amendments, answered: failures[i] == nil}
			if failures[i] != nil {
				d.set.Log.Info("compaction waits for a keeper", "doc", d.stored.ID(), "peer", roster.Peer(keeper), "err", failures[i])
			}
		}
		return nil
	})
}

func explainKeepers(keepers []commit.Author) string {
	var peers []string
	for _, keeper := range keepers {
		peers = append(peers, roster.Peer(keeper).String())
	}
	return fmt.Sprintf("a member was removed or demoted, and these keepers may still have its edits: %s; "+
		"compact again while this node is online with them, or remove them with doc keeper rm", strings.Join(peers, " "))
}
