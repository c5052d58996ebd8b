package replica

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// idleTime is the shortest time that an unused private document stays loaded; the longest is twice that. Loading it
// again from its snapshot takes milliseconds.
const idleTime = time.Minute

// housekeepingLoop evicts idle private documents, saves the catalog and prunes the address book, until ctx ends.
func (r *Replica) housekeepingLoop(ctx context.Context) {
	var strangers map[commit.Author]bool
	var uses stored.Uses
	for backoff.Sleep(ctx, idleTime) {
		uses = r.set.EvictIdle(ctx, uses)
		r.mesh.SaveCatalog(ctx)
		r.mu.Lock()
		docs := len(r.private.byTopic)
		r.mu.Unlock()
		if r.mesh.Len() < docs { // the members of some are unknown
			strangers = nil
		} else {
			strangers = r.addresses.Prune(ctx, r.mesh.Knows, strangers)
		}
	}
}
