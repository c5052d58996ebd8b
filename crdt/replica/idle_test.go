package replica_test

import (
	"context"
	"flag"
	"net/netip"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

var idleDocs = flag.Int("idle-docs", replica.DocsMax+20, "private documents in TestIdleCostFollowsPeers")

// imageOf returns a copy of a store, as a crash would leave it.
func (l *lab) imageOf(from ds.Batching) ds.Batching {
	to := memory()
	for e, err := range ds.QueryIter(l.ctx, from, query.Query{}) {
		if err != nil || to.Put(l.ctx, ds.RawKey(e.Key), e.Value) != nil {
			l.t.Fatal("cannot copy the store")
		}
	}
	return to
}

func heapSize() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// trafficOf returns the bytes that the first host of the lab sends and receives in a minute, on average.
func (l *lab) trafficOf(minutes int64) int64 {
	nic := l.net.NIC(netip.AddrFrom4([4]byte{20, 1, 0, 1}), fabric.Line{})
	before := nic.Traffic()
	time.Sleep(time.Duration(minutes) * time.Minute) // of virtual time
	after := nic.Traffic()
	return (after.BytesIn + after.BytesOut - before.BytesIn - before.BytesOut) / minutes
}

func TestIdleCostFollowsPeers(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		goroutines := runtime.NumGoroutine()
		var a, b *replica.Doc
		for i := range *idleDocs {
			// Bob never joins the first ones, so those differences last.
			if a = ann.found(grantTo(2, commit.Write)); i >= 10 {
				b = bob.copyOf(a)
			}
		}
		l.connect(ann, bob)
		time.Sleep(3 * time.Minute) // of virtual time, for eviction
		synctest.Wait()
		if more, size := runtime.NumGoroutine()-goroutines, bob.Stats().MemorySize; more > 50 || size != 0 {
			l.t.Errorf("%d more goroutines, and %d bytes loaded", more, size)
		}
		traffic := l.trafficOf(10)
		if l.t.Logf("%d bytes a minute", traffic); traffic > 20_000 {
			l.t.Error("the limit is 20 kB")
		}

		bob.stop()
		edit(l.t, a, set("k", "while Bob is away"))
		heap := heapSize()
		again := l.person(2, replica.Options{Store: bob.store})
		each := (heapSize() - heap) / *idleDocs
		if l.t.Logf("%d bytes of memory for each of %d documents", each, *idleDocs); each > 20_000 || again.Stats().MemorySize != 0 {
			l.t.Errorf("the limit is 20 kB; the start has loaded %d bytes", again.Stats().MemorySize)
		}
		bob.host.Close()
		l.connect(again, ann)
		time.Sleep(5 * time.Second) // of virtual time
		if size := again.Stats().MemorySize; size > 64<<10 || !same(l.t, a, again.open(b.ID().String())) {
			l.t.Errorf("one edit is missing, or has loaded %d bytes", size)
		}
	})
}

// The saved index still names the removed member.
func TestRemovalOutlastsACrash(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		time.Sleep(3 * time.Minute) // of virtual time, in which the index is saved
		amendWith(l.t, a, removing(2))
		later := edit(l.t, a, set("k", 1))
		l.connect(bob, l.person(1, replica.Options{Store: l.imageOf(ann.store)}))
		time.Sleep(time.Minute)
		_, removed := b.Removed()
		if has, _ := b.Has(l.ctx, later); has || !removed {
			l.t.Errorf("served: %v, told of the removal: %v", has, removed)
		}
	})
}

func TestLastPrivateEditIsFlushed(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		l.connect(ann, bob)
		time.Sleep(time.Second) // of virtual time
		last := edit(l.t, a, set("k", make([]byte, 8000)))
		ann.stop()
		time.Sleep(time.Second)
		if has, err := b.Has(l.ctx, last); !has {
			l.t.Errorf("the last edit is missing: %v", err)
		}
	})
}

func TestFewWritersSupplyAMissingKey(t *testing.T) {
	inLab(t, func(l *lab) {
		const writers = 10
		people := []*person{l.person(1, replica.Options{})}
		var grants []commit.Grant
		for n := byte(2); n <= writers; n++ {
			people, grants = append(people, l.person(n, replica.Options{})), append(grants, grantTo(n, commit.Write))
		}
		docs := []*replica.Doc{people[0].found(grants...)}
		for _, p := range people[1:] {
			docs = append(docs, p.copyOf(docs[0]))
		}
		edit(l.t, docs[1], set("k", 1)) // under a key that the new reader does not get
		l.connect(people[1:]...)
		within(l.t, 5*time.Second, docs[1:]...)
		amendWith(l.t, docs[0], admitting(20, commit.Read))
		l.connect(people...)
		time.Sleep(10 * time.Second) // of virtual time
		// The first commit, the epoch, the edit and the grant precede the wraps.
		if n, _ := docs[0].Len(l.ctx); n < 5 || n > 4+writers-2 || !same(l.t, docs...) {
			l.t.Errorf("%d of %d writers have wrapped the key", n-4, writers)
		}
	})
}

// dialOnly is a Locator that finds no address. lab.person sets its host.
type dialOnly struct{ host host.Host }

func (dialOnly) Met(context.Context, commit.ID, peer.ID) error { return nil }
func (d dialOnly) Dial(ctx context.Context, who peer.AddrInfo, _ func(commit.ID) bool) error {
	return redial.Dial(ctx, d.host, who)
}
func (dialOnly) Find(context.Context, peer.ID, func(commit.ID) bool) ([]ma.Multiaddr, error) {
	return nil, nil
}

func (l *lab) dialling(n byte, store ds.Batching) *person {
	return l.person(n, replica.Options{Locator: new(dialOnly), Store: store})
}

func TestMembersPassOnAndRememberAddresses(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cat := l.dialling(1, nil), l.dialling(2, nil), l.dialling(3, nil)
		a := ann.found(grantTo(2, commit.Write), grantTo(3, commit.Write))
		b, c := bob.copyOf(a), cat.copyOf(a)
		l.connect(ann, bob)
		l.connect(ann, cat)
		time.Sleep(time.Minute) // of virtual time, in which Bob and Cat ask Ann for each other
		ann.stop()
		ann.host.Close()
		l.disconnect(bob, cat)
		edit(l.t, b, set("k", 1))
		within(l.t, 10*time.Second, b, c)

		cat.stop()
		cat.host.Close()
		edit(l.t, b, set("k", 2))
		time.Sleep(10 * time.Minute)
		within(l.t, 5*time.Second, b, l.dialling(3, cat.store).open(a.ID().String())) // at a new address
	})
}
