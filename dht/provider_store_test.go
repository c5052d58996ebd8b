package dht_test

import (
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p-kad-dht/records"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// shelfOf is kad-dht's provider manager on a shelf in a store.
func shelfOf(t *testing.T, store ds.Batching) (*records.ProviderManager, ds.Batching) {
	t.Helper()
	addrs, err := pstoremem.NewPeerstore()
	if err != nil {
		t.Fatal(err)
	}
	shelf, sweeps := dht.NewShelf(store, idOf(t, "self"))
	m, err := records.NewProviderManager(idOf(t, "self"), addrs, shelf, sweeps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		if err := addrs.Close(); err != nil {
			t.Error(err)
		}
	})
	return m, shelf
}

func idOf(t *testing.T, name string) peer.ID {
	t.Helper()
	hash, err := multihash.Sum([]byte(name), multihash.SHA2_256, -1)
	if err != nil {
		t.Fatal(err)
	}
	return peer.ID(hash)
}

func number(n int) []byte { return binary.BigEndian.AppendUint32([]byte("hash"), uint32(n)) }

func provided(t *testing.T, m *records.ProviderManager, hash []byte) int {
	t.Helper()
	providers, err := m.GetProviders(t.Context(), hash)
	if err != nil {
		t.Fatal(err)
	}
	return len(providers)
}

// TestFloodOfRecords has a peer bring as many records as are taken in a day from all: half of
// them are, all those of others before and after, and each sweep is about a small part.
func TestFloodOfRecords(t *testing.T) {
	testbed.SlowUnderRace(t)
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		m, shelf := shelfOf(t, store)
		add := func(from, count int, name string) {
			p := idOf(t, name)
			for i := range count {
				if err := m.AddProvider(t.Context(), number(from+i), peer.AddrInfo{ID: p}); err != nil {
					t.Fatal(err)
				}
			}
		}
		const some = 1024 // whole batches
		add(0, some, "before")
		add(0, dht.ShelfMax, "flood")
		add(0, some, "after")
		add(dht.ShelfMax, some, "self")
		n := 0
		for _, err := range ds.QueryIter(t.Context(), store, query.Query{KeysOnly: true}) {
			if err != nil {
				t.Fatal(err)
			}
			n++
		}
		if want := dht.ShelfMax/2 + 3*some; n != want {
			t.Errorf("%d records are kept, want %d", n, want)
		}
		for i := range 8 {
			if got := provided(t, m, number(i)); got != 3 {
				t.Fatalf("record %d: %d providers", i, got)
			}
		}
		for range 3 {
			part := 0
			for _, err := range ds.QueryIter(t.Context(), shelf, query.Query{Prefix: records.ProvidersKeyPrefix}) {
				if err != nil {
					t.Fatal(err)
				}
				part++
			}
			if part > n/100 {
				t.Errorf("%d records are looked at at once", part)
			}
		}
	})
}

func TestRecordsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		m, _ := shelfOf(t, store)
		if err := m.AddProvider(t.Context(), number(1), peer.AddrInfo{ID: idOf(t, "new")}); err != nil {
			t.Fatal(err)
		}
		if n := provided(t, m, number(1)); n != 1 {
			t.Errorf("%d providers are there", n)
		}
		time.Sleep(4 * 24 * time.Hour)
		if n := provided(t, m, number(1)); n != 0 {
			t.Errorf("%d providers have not expired", n)
		}
		for e, err := range ds.QueryIter(t.Context(), store, query.Query{}) {
			t.Errorf("%s is kept, %v", e.Key, err)
		}
	})
}

func TestUnpartitionedRecordsAreDeleted(t *testing.T) {
	store := newStore()
	records := ds.NewKey("/records/red")
	old, kept := records.ChildString("providers"), records.ChildString("parts/00/HASH/PEER")
	must.Do(store.Put(t.Context(), kept, nil))
	for i := range 2500 {
		must.Do(store.Put(t.Context(), old.ChildString(fmt.Sprint(i, "/PEER")), nil))
	}

	start(t, dht.Options{Network: "red", Store: store})
	testbed.Await(t, 10*time.Second, "the deletion", func() bool {
		return len(must.Get(must.Get(store.Query(t.Context(), query.Query{Prefix: old.String()})).Rest())) == 0
	})
	if !must.Get(store.Has(t.Context(), kept)) {
		t.Error("a record in a partition is deleted")
	}
}
