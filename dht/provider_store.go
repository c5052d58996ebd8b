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
// Earlier releases stored records under kad-dht's keys; those legacy records are found until they expire.
type providerStore struct {
	ds.Batching
	quota  *quota
	offset int // of the first partition to scan; random, as a node may run for less than a day

	mu        sync.Mutex // guards the following
	scans     int        // expiry scans so far; the first of each day reads the legacy keys
	hasLegacy bool       // legacy records may exist
}

func newProviderStore(store ds.Batching, self peer.ID) *providerStore {
	own := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString([]byte(self))
	return &providerStore{Batching: store, quota: &quota{own: own}, offset: rand.IntN(storeParts), hasLegacy: true}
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

// prefixes returns the prefixes to read for a query of kad-dht's.
func (s *providerStore) prefixes(prefix string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	prefix = strings.TrimSuffix(prefix, "/")
	if prefix+"/" != records.ProvidersKeyPrefix {
		if s.hasLegacy {
			return []string{prefix, partKey(prefix)} // of two records the last one counts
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

// Delete deletes a record under both its legacy and its partitioned key.
func (s *providerStore) Delete(ctx context.Context, name ds.Key) error {
	return errors.Join(s.Batching.Delete(ctx, name), s.Batching.Delete(ctx, ds.RawKey(partKey(name.String()))))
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
	return errors.Join(b.Batch.Delete(ctx, name), b.Batch.Delete(ctx, ds.RawKey(partKey(name.String()))))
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
