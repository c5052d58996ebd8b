package followers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/logs"
)

const (
	// recordPrefix and a share's key are the key of its list of followers.
	recordPrefix = "/followers"
	// silenceMax is how long a connected follower may stay silent. It asks for the head every 20 seconds.
	silenceMax = 50 * time.Second
	// reviewPeriod is how often silent followers are looked for, and failed writes repeated.
	reviewPeriod = 10 * time.Second
	// savePause bounds the writes that followers can cause, and contactPeriod is how often mere contacts cause one.
	savePause     = time.Second
	contactPeriod = 10 * time.Minute
)

func recordKey(key cid.Cid) ds.Key { return ds.NewKey(recordPrefix).ChildString(key.String()) }

// open returns the page of a share, and reads its record at the first time.
func (b *Book) open(ctx context.Context, key cid.Cid) (*page, error) {
	b.mu.Lock()
	pg := b.pages[key]
	b.mu.Unlock()
	if pg != nil {
		return pg, nil
	}

	text, err := b.o.State.Get(ctx, recordKey(key))
	var list []Follower
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return nil, fmt.Errorf("read the followers of %s: %w", key, err)
	}
	pg = &page{followers: make(map[peer.ID]*Follower), saved: time.Now()}
	for _, f := range list {
		pg.followers[f.Peer] = &f
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.pages[key] = cmp.Or(b.pages[key], pg)
	return b.pages[key], nil
}

// save writes the record of a share. If the share has ended, it drops the record instead.
func (b *Book) save(ctx context.Context, key cid.Cid, pg *page) error {
	if _, ended := b.o.Share(ctx, key); ended {
		return b.Drop(ctx, key)
	}
	b.saving.Lock()
	defer b.saving.Unlock()

	b.mu.Lock()
	list := slices.DeleteFunc(pg.list(), func(f Follower) bool { return !f.Cid.Defined() })
	isDropped := b.pages[key] != pg
	pg.unsaved, pg.saved = false, time.Now()
	b.mu.Unlock()
	if isDropped {
		return nil
	}

	text, err := json.Marshal(list)
	if err == nil {
		err = b.o.State.Put(ctx, recordKey(key), text)
	}
	if err != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		pg.unsaved = true
		return fmt.Errorf("save the followers of %s: %w", key, err)
	}
	return nil
}

// Drop forgets all followers of a share that has ended.
func (b *Book) Drop(ctx context.Context, key cid.Cid) error {
	b.saving.Lock()
	defer b.saving.Unlock()
	b.mu.Lock()
	delete(b.pages, key)
	b.mu.Unlock()
	return b.o.State.Delete(ctx, recordKey(key))
}

// Run logs the followers that are lost, and saves the changes, until ctx ends.
func (b *Book) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		var again <-chan time.Time
		if b.review(ctx, contactPeriod) {
			again = time.After(reviewPeriod)
		}
		backoff.Sleep(ctx, savePause)
		select {
		case <-b.wake:
		case <-again:
		case <-ctx.Done():
		}
	}
	b.review(context.WithoutCancel(ctx), 0)
	return nil
}

// review saves the pages that have changed, or whose contacts on disk may be older than ageMax. It reports whether time
// alone can make another review due.
func (b *Book) review(ctx context.Context, ageMax time.Duration) (pending bool) {
	b.mu.Lock()
	pages := maps.Clone(b.pages)
	b.mu.Unlock()

	for key, pg := range pages {
		b.mu.Lock()
		connected := pg.loseSilent()
		due := pg.unsaved || (connected && time.Since(pg.saved) >= ageMax)
		lost := pg.lost
		pg.lost = nil
		b.mu.Unlock()

		for _, f := range lost {
			if name, ended := b.o.Share(ctx, key); !ended {
				b.o.Logger.Warn("lost a follower of a live share", logs.EventKey, "follower-lost", "share", name, "peer", f.Peer, "last_contact", f.Contact)
			}
		}
		pending = pending || connected
		if !due {
			continue
		}
		if err := b.save(ctx, key, pg); err != nil {
			b.o.Logger.Debug("cannot save followers", "err", err) // a full disk is reported elsewhere
			pending = true
		}
	}
	return pending
}

// loseSilent marks the followers that have stopped asking as away, and reports whether others are left.
func (pg *page) loseSilent() (connected bool) {
	for _, f := range pg.followers {
		if f.Connected && time.Since(f.Contact) > silenceMax {
			pg.lose(f)
		} else if f.Connected {
			connected = true
		}
	}
	return connected
}
