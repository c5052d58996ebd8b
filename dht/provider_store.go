package dht

import (
	"context"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p-kad-dht/records"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

const (
	// recordsPerDayMax is how many records of others are taken in a day, after which each peer has an equal
	// share of as many again. One peer alone may have half of them. They are kept for two days.
	recordsPerDayMax = 1 << 19
	storeDay         = 24 * time.Hour
	// storeParts are swept one after the other in a day.
	storeParts = 256
)

// providerStore is where kad-dht keeps what other peers provide: by its own names, of the form
// /providers/HASH/PEER, but in parts, so that looking for what has expired does not read all at
// once. Records of earlier releases have those names alone; they are found until they expire.
type providerStore struct {
	ds.Batching
	quota  *quota
	offset int // of the first part that is swept: a node may not run for a day

	mu        sync.Mutex // guards the following
	scans     int        // how many there were; the first of each day is of the old names
	hasLegacy bool       // there may be some
}

func newProviderStore(store ds.Batching, self peer.ID) *providerStore {
	own := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString([]byte(self))
	return &providerStore{Batching: store, quota: &quota{own: own}, offset: rand.IntN(storeParts), hasLegacy: true}
}

// expiryInterval is an option of kad-dht's that looks at one part at a time.
func (s *providerStore) expiryInterval() records.Option {
	return records.CleanupInterval(storeDay / storeParts)
}

const partsRoot = "/parts/"

// partKey is the name of a record, or of all those of a hash, in its part.
func partKey(name string) string {
	rest := strings.TrimPrefix(name, records.ProvidersKeyPrefix)
	hash, _, _ := strings.Cut(rest, "/")
	return partOf(int(keyspace.Of([]byte(hash))[0])) + "/" + rest
}

func partOf(n int) string { return partsRoot + hex.EncodeToString([]byte{byte(n)}) }

// Query answers the two questions of kad-dht: who provides a hash, and what is there at all. The
// latter is about the next part alone.
func (s *providerStore) Query(ctx context.Context, q query.Query) (query.Results, error) {
	prefixes := s.prefixes(q.Prefix)
	var entries []query.Entry
	for _, p := range prefixes {
		for e, err := range ds.QueryIter(ctx, s.Batching, query.Query{Prefix: p}) {
			if err != nil {
				return nil, err
			}
			if after, moved := strings.CutPrefix(e.Key, partsRoot); moved {
				e.Key = records.ProvidersKeyPrefix + after[len("00/"):]
			}
			entries = append(entries, e)
		}
	}
	if len(entries) == 0 && prefixes[0] == strings.TrimSuffix(records.ProvidersKeyPrefix, "/") {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hasLegacy = false
	}
	return query.ResultsWithEntries(q, entries), nil
}

// prefixes are those below which to look for what kad-dht asks for.
func (s *providerStore) prefixes(prefix string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	prefix = strings.TrimSuffix(prefix, "/")
	if prefix+"/" != records.ProvidersKeyPrefix {
		if s.hasLegacy {
			return []string{prefix, partKey(prefix)} // of two records the last counts
		}
		return []string{partKey(prefix)}
	}
	turn := s.scans % (storeParts + 1)
	s.scans++
	if turn == 0 {
		return []string{prefix}
	}
	return []string{partOf(s.offset + turn)}
}

// Delete deletes a record by both names.
func (s *providerStore) Delete(ctx context.Context, name ds.Key) error {
	return errors.Join(s.Batching.Delete(ctx, name), s.Batching.Delete(ctx, ds.RawKey(partKey(name.String()))))
}

// Batch returns one that takes what the quotas allow.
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
	return errors.Join(b.Batch.Delete(ctx, name), b.Batch.Delete(ctx, ds.RawKey(partKey(name.String()))))
}

// quota is how many records each peer may still bring today.
type quota struct {
	own string // has none

	mu    sync.Mutex // guards the following
	began time.Time
	all   int
	by    map[string]int
}

// take tells whether there is room for one more of a peer's.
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
