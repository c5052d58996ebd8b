package confirm

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// The pause between two rounds of Run doubles from roundPauseMin to roundPauseMax.
const (
	roundPauseMin = 250 * time.Millisecond
	roundPauseMax = 15 * time.Second
)

// Set holds the confirmations of a replica's documents.
type Set struct {
	set  *stored.Set
	wake chan struct{} // a token that has Run ask the members

	saving sync.Mutex // held across a write, so that the latest record is written last

	mu      sync.Mutex // guards records and each Doc; no other lock is taken under it but that of stored.Set.Spawn
	records map[commit.ID]store.Confirmation
}

// Open reads the confirmations.
func Open(ctx context.Context, set *stored.Set) (*Set, error) {
	records, err := set.Store.Confirmations(ctx)
	return &Set{set: set, wake: make(chan struct{}, 1), records: records}, err
}

// NoteRestored makes a document unconfirmed, before a restore adds it.
func (x *Set) NoteRestored(ctx context.Context, id commit.ID) error {
	x.mu.Lock()
	x.records[id] = store.Confirmation{Restored: true}
	x.mu.Unlock()
	defer x.Wake()
	return x.save(ctx, id)
}

// Forget removes the record of a forgotten document.
func (x *Set) Forget(ctx context.Context, id commit.ID) error {
	x.mu.Lock()
	_, had := x.records[id]
	delete(x.records, id)
	x.mu.Unlock()
	if !had {
		return nil
	}
	return x.save(ctx, id)
}

func (x *Set) save(ctx context.Context, id commit.ID) error {
	x.saving.Lock()
	defer x.saving.Unlock()
	x.mu.Lock()
	record := x.records[id]
	x.mu.Unlock()
	if err := x.set.Store.SetConfirmations(ctx, map[commit.ID]store.Confirmation{id: record}); err != nil {
		return fmt.Errorf("record the confirmation of %s: %w", id, err)
	}
	return nil
}

// saveSoon saves in the background. After a failure the next start only asks the members again.
func (x *Set) saveSoon(id commit.ID) {
	x.set.Spawn(func() {
		if err := x.save(context.Background(), id); err != nil {
			x.set.Log.Debug("confirm members", "doc", id, "err", err)
		}
	})
}

// Wake has Run ask the members at once, as when one has connected.
func (x *Set) Wake() { notify.Send(x.wake) }

// Run pulls the restored documents from their connected members until ctx ends. Sync would not, while both have the same
// commits. find returns nil for a document that the replica lacks.
func (x *Set) Run(ctx context.Context, find func(commit.ID) *Doc, isConnected func(commit.Author) bool) {
	for pause := roundPauseMin; ; pause = min(2*pause, roundPauseMax) {
		var again <-chan time.Time
		for _, id := range x.restored() {
			again = time.After(pause)
			if d := find(id); d != nil {
				d.pullAwaited(ctx, isConnected)
			}
		}

		select {
		case <-again:
		case <-x.wake:
			pause = roundPauseMin
		case <-ctx.Done():
			return
		}
	}
}

func (x *Set) restored() (ids []commit.ID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for id, record := range x.records {
		if record.Restored {
			ids = append(ids, id)
		}
	}
	return ids
}

// pullAwaited queues a pull from each connected keeper, and from each such member that is awaited.
func (d *Doc) pullAwaited(ctx context.Context, isConnected func(commit.Author) bool) {
	s, err := d.State(ctx)
	if err != nil || !s.Restored { // a damaged document has reported itself
		return
	}
	d.all.mu.Lock()
	keepers := d.others.Filter(roster.IsKeeper)
	d.all.mu.Unlock()

	for _, m := range keepers {
		s.Awaited = append(s.Awaited, m.Card.Device)
	}
	for _, device := range s.Awaited {
		if isConnected(device) {
			d.members.Mesh().PullSoon(roster.Peer(device))
		}
	}
}
