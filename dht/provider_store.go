package dht

import (
	"context"
	"encoding/base32"
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p-kad-dht/records"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const (
	// recordsPerDayMax is how many records of other peers are accepted in a day. Beyond it, each peer has an equal
	// share of as many again. One peer alone may use half of it. Records are kept for two days.
	recordsPerDayMax = 1 << 19
	storeDay         = 24 * time.Hour
	// storeParts is the number of partitions. Each is scanned for expired records once a day.
	storeParts = 256
)

// providerStore is kad-dht's datastore for provider records. kad-dht uses keys of the form /providers/HASH/PEER.
// The store spreads them over partitions, so that a scan for expired records does not read them all at once.
type providerStore struct {
	ds.Batching
	quota *quota
	next  atomic.Int64 // counts the expiry scans from a random start, as a node may run for less than a day
}

func newProviderStore(store ds.Batching, self peer.ID) *providerStore {
	own := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString([]byte(self))
	s := &providerStore{Batching: store, quota: &quota{own: own}}
	s.next.Store(rand.Int64N(storeParts))
	return s
}

// expiryInterval returns the option that makes kad-dht scan one partition at a time, and all in a day.
func (s *providerStore) expiryInterval() records.Option {
	return records.CleanupInterval(storeDay / storeParts)
}

const partsRoot = "/parts/"

// partKey maps kad-dht's key of a record, or its prefix for a hash, to the key in its partition.
func partKey(name string) string {
	rest := strings.TrimPrefix(name, records.ProvidersKeyPrefix)
	hash, _, _ := strings.Cut(rest, "/")
	return partOf(int(keyspace.Of([]byte(hash))[0])) + "/" + rest
}

func partOf(n int) string { return partsRoot + hex.EncodeToString([]byte{byte(n)}) }

// Query serves kad-dht's two queries: the providers of one hash, and all records for an expiry scan. For the scan
// it returns only the next partition.
func (s *providerStore) Query(ctx context.Context, q query.Query) (query.Results, error) {
	prefix := strings.TrimSuffix(q.Prefix, "/")
	if prefix+"/" == records.ProvidersKeyPrefix {
		prefix = partOf(int(s.next.Add(1) % storeParts))
	} else {
		prefix = partKey(prefix)
	}

	var entries []query.Entry
	for e, err := range ds.QueryIter(ctx, s.Batching, query.Query{Prefix: prefix}) {
		if err != nil {
			return nil, err
		}
		e.Key = records.ProvidersKeyPrefix + e.Key[len(partsRoot+"00/"):]
		entries = append(entries, e)
	}
	return query.ResultsWithEntries(q, entries), nil
}

// Delete deletes a record from its partition.
func (s *providerStore) Delete(ctx context.Context, name ds.Key) error {
	return s.Batching.Delete(ctx, ds.RawKey(partKey(name.String())))
}

// dropUnpartitionedRecords deletes the records that the first releases stored under kad-dht's own keys. They have long
// expired, and no scan reaches them. After an error, the next start goes on.
func (d *DHT) dropUnpartitionedRecords(ctx context.Context, _ *core) {
	if err := deleteAll(ctx, d.records, records.ProvidersKeyPrefix); err != nil && ctx.Err() == nil {
		d.log.Warn("delete expired provider records", "error", err)
	}
}

// deletesMax is how many keys deleteAll deletes in one batch.
const deletesMax = 1024

func deleteAll(ctx context.Context, store ds.Batching, prefix string) error {
	for ctx.Err() == nil {
		results, err := store.Query(ctx, query.Query{Prefix: prefix, KeysOnly: true, Limit: deletesMax})
		if err != nil {
			return err
		}
		entries, err := results.Rest()
		if err != nil || len(entries) == 0 {
			return err
		}

		batch, err := store.Batch(ctx)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := batch.Delete(ctx, ds.RawKey(e.Key)); err != nil {
				return err
			}
		}
		if err := batch.Commit(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Batch returns a batch that silently drops the records that exceed a peer's quota.
func (s *providerStore) Batch(ctx context.Context) (ds.Batch, error) {
	b, err := s.Batching.Batch(ctx)
	return quotaBatch{b, s.quota}, err
}

type quotaBatch struct {
	ds.Batch
	quota *quota
}

func (b quotaBatch) Put(ctx context.Context, name ds.Key, value []byte) error {
	if !b.quota.take(name.BaseNamespace()) {
		return nil
	}
	return b.Batch.Put(ctx, ds.RawKey(partKey(name.String())), value)
}

func (b quotaBatch) Delete(ctx context.Context, name ds.Key) error {
	return b.Batch.Delete(ctx, ds.RawKey(partKey(name.String())))
}

// quota counts the records that each peer has stored today.
type quota struct {
	own string // this node's ID, which has no limit

	mu    sync.Mutex // guards the following
	began time.Time
	all   int
	by    map[string]int
}

// take counts one more record of a peer, and reports whether its quota allows that.
func (q *quota) take(peer string) bool {
	if peer == q.own {
		return true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.began) >= storeDay {
		q.began, q.all, q.by = time.Now(), 0, make(map[string]int)
	}
	share := recordsPerDayMax / 2
	if q.all >= recordsPerDayMax {
		share = recordsPerDayMax / len(q.by)
	}
	if q.by[peer] >= share {
		return false
	}
	q.by[peer]++
	q.all++
	return true
}
