package peerscore

import (
	"context"
	"fmt"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/peer"
)

// override is the operator's decision about a peer.
type override string

const (
	banned  override = "banned"
	allowed override = "allowed"
)

// overridesKey is the prefix under which overrides are stored, by peer ID.
var overridesKey = datastore.NewKey("/standing")

// Open loads the operator's overrides from a store. Later ones are on disk when Ban or Allow returns.
func Open(ctx context.Context, store datastore.Datastore) (*Book, error) {
	b := &Book{
		store:        store,
		news:         make(chan struct{}, 1),
		accounts:     make(map[peer.ID]*account),
		bans:         make(map[peer.ID]time.Time),
		named:        make(map[peer.ID]struct{}),
		overrides:    make(map[peer.ID]override),
		toDisconnect: make(map[peer.ID]struct{}),
	}
	for e, err := range datastore.QueryIter(ctx, store, query.Query{Prefix: overridesKey.String()}) {
		if err != nil {
			return nil, fmt.Errorf("load banned and allowed peers: %w", err)
		}
		if p, err := peer.Decode(datastore.RawKey(e.Key).BaseNamespace()); err == nil { // other keys belong to a later version
			b.overrides[p] = override(e.Value)
		}
	}
	return b, nil
}

// Ban bans a peer until Allow is called for it.
func (b *Book) Ban(ctx context.Context, p peer.ID) error {
	if err := b.setOverride(ctx, p, banned); err != nil {
		return fmt.Errorf("ban peer %s: %w", p, err)
	}
	return nil
}

// RestoreBans bans the peers that are banned in another node's store, unless the operator has decided on them here.
func (b *Book) RestoreBans(ctx context.Context, from datastore.Read) error {
	for e, err := range datastore.QueryIter(ctx, from, query.Query{Prefix: overridesKey.String()}) {
		if err != nil {
			return fmt.Errorf("read banned peers: %w", err)
		}
		p, err := peer.Decode(datastore.RawKey(e.Key).BaseNamespace())
		if err != nil || override(e.Value) != banned {
			continue
		}
		decided, err := b.store.Has(ctx, datastore.RawKey(e.Key))
		if err == nil && !decided {
			err = b.Ban(ctx, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Allow lifts any ban of a peer, and exempts it from bans for faults.
func (b *Book) Allow(ctx context.Context, p peer.ID) error {
	if err := b.setOverride(ctx, p, allowed); err != nil {
		return fmt.Errorf("allow peer %s: %w", p, err)
	}
	return nil
}

func (b *Book) setOverride(ctx context.Context, p peer.ID, o override) error {
	key := overridesKey.ChildString(p.String())
	if err := b.store.Put(ctx, key, []byte(o)); err != nil {
		return err
	}
	if err := b.store.Sync(ctx, key); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.overrides[p] = o
	delete(b.bans, p)
	if o == banned {
		b.queueDisconnect(p)
	}
	return nil
}
