package exchange_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

func randomBytes(seed byte, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}

// table returns about size bytes of text that shrinks.
func table(size int) (text []byte) {
	r := rand.New(rand.NewPCG(1, 2))
	for row := 0; len(text) < size; row++ {
		text = fmt.Appendf(text, "%d,2024-03-%02d,Lisbon,paid,SKU-%d\n", row, r.IntN(30), r.IntN(5000))
	}
	return text
}

// edited returns data with a few bytes inserted at each of n places.
func edited(data []byte, n int) []byte {
	data = slices.Clone(data)
	for k := range n {
		data = slices.Insert(data, len(data)/n*k+100, []byte("an insertion")...)
	}
	return data
}

// update is a sender that has a file, and a receiver that has an older version.
type update struct {
	*world
	t      *testing.T
	theirs *blockstore.Mem
	root   cid.Cid
	seed   host.Host
	sender *exchange.Exchange
}

func newUpdate(t *testing.T, w *world, data []byte) *update {
	u := &update{world: w, t: t, theirs: blockstore.NewMem(), seed: w.host(20*mbit, 100*mbit)}
	u.root = must.Get(build.File(w.ctx, u.theirs, bytes.NewReader(data), build.Options{})).Cid
	u.sender = w.run(u.seed, exchange.Options{Store: u.theirs, Links: linksOf})
	return u
}

// receive fetches the file at a new node, and returns the bytes of the answers that it has used.
func (u *update) receive(older exchange.Older) int64 {
	h, store := u.host(20*mbit, 100*mbit), blockstore.NewMem()
	x := u.run(h, exchange.Options{Store: store, Links: linksOf})
	connect(u.t, h, u.seed)

	s := x.Session(u.ctx)
	s.Reuse(older)
	s.FetchDAG(u.root, exchange.FetchOptions{})
	for c := range u.theirs.All(u.ctx) {
		if _, err := s.Get(u.ctx, c); err != nil {
			u.t.Fatal(err)
		}
	}
	stats := x.Stats()
	return stats.Swarm.BytesIn + stats.Swarm.DupBytes + stats.BytesIn
}

func olderOf(data []byte, trusts func(peer.ID) bool) exchange.Older {
	return exchange.Older{Files: []exchange.OlderFile{{Data: bytes.NewReader(data), Size: int64(len(data)), Trusts: trusts}}}
}

func anyPeer(peer.ID) bool { return true }

func TestOnlyDifferencesTravel(t *testing.T) {
	const size = 6 << 20
	old := randomBytes(1, size)
	for name, c := range map[string]struct {
		older    exchange.Older
		min, max int64
	}{
		"a trusted sender":   {olderOf(old, anyPeer), 1, size / 200},
		"a stranger":         {olderOf(old, nil), size / 50, size / 3},
		"an unrelated file":  {olderOf(randomBytes(2, size), anyPeer), size, size * 101 / 100},
		"a file that shrank": {exchange.Older{Files: []exchange.OlderFile{{Data: bytes.NewReader(old[:size/2]), Size: size, Trusts: anyPeer}}}, size / 2, size * 51 / 100},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 50*time.Millisecond, func(w *world) {
				if got := newUpdate(t, w, edited(old, 10)).receive(c.older); got < c.min || got > c.max {
					t.Errorf("%d bytes have travelled, want %d to %d", got, c.min, c.max)
				}
			})
		})
	}
}

func TestRoundsOfLeavesOverlap(t *testing.T) {
	const rtt = 500 * time.Millisecond
	inWorld(t, rtt, func(w *world) {
		old := randomBytes(1, 24<<20)
		u, began := newUpdate(t, w, edited(old, 24)), time.Now()
		u.receive(olderOf(old, anyPeer))
		if trips := time.Since(began) / rtt; trips > 16 {
			t.Errorf("the connection and 24 leaves have taken %d round trips", trips)
		}
	})
}

// changing is a file that is overwritten after its first reads.
type changing struct {
	before, after []byte
	reads         atomic.Int64
}

func (c *changing) ReadAt(p []byte, offset int64) (int, error) {
	if c.reads.Add(1) > 2 {
		return bytes.NewReader(c.after).ReadAt(p, offset)
	}
	return bytes.NewReader(c.before).ReadAt(p, offset)
}

func TestOlderFileThatChangesCostsOnlyWholeLeaves(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		old := randomBytes(1, 3<<20)
		file := exchange.OlderFile{Data: &changing{before: old, after: randomBytes(2, len(old))}, Size: int64(len(old)), Trusts: anyPeer}
		got := newUpdate(t, w, edited(old, 3)).receive(exchange.Older{Files: []exchange.OlderFile{file}})
		if got < int64(len(old)) || got > int64(len(old))*5/4 {
			t.Errorf("%d bytes have travelled for a file of %d", got, len(old))
		}
	})
}

func TestWithholdsLearnsEachLeafAndItsFiles(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		old := randomBytes(1, 2<<20)
		older := olderOf(randomBytes(2, 1<<20), nil)
		older.Files = append(older.Files, olderOf(old, nil).Files...)
		var uses atomic.Int64
		older.Withholds = func(_ cid.Cid, files []int) bool {
			uses.Add(1)
			if !slices.Equal(files, []int{1}) {
				t.Errorf("a leaf is made of the files %v", files)
			}
			return false
		}

		newUpdate(t, w, edited(old, 1)[:len(old)]).receive(older)
		if uses.Load() != 2 {
			t.Errorf("%d of 2 leaves were named", uses.Load())
		}
	})
}

func TestRootOnlyFetchesTheDifferencesOfANode(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		theirs := blockstore.NewMem()
		old, _ := fileOf(t, theirs, 1000, 10)
		next, leaves := fileOf(t, theirs, 1001, 10)
		seed, h, store := w.host(20*mbit, 100*mbit), w.host(20*mbit, 100*mbit), blockstore.NewMem()
		w.run(seed, exchange.Options{Store: theirs, Links: linksOf})
		x := w.run(h, exchange.Options{Store: store, Links: linksOf})
		connect(t, h, seed)

		older, s := olderOf(old.RawData(), anyPeer), x.Session(w.ctx)
		older.Size = func(cid.Cid) int { return old.Size() }
		s.Reuse(older)
		s.FetchDAG(next.Cid(), exchange.FetchOptions{RootOnly: true})
		must.Get(s.Get(w.ctx, next.Cid()))
		must.Do(s.Flush(w.ctx))

		stats := x.Stats()
		if got := stats.Swarm.BytesIn + stats.BytesIn; got > int64(next.Size())/10 {
			t.Errorf("%d bytes have travelled for a node of %d", got, next.Size())
		}
		if _, err := store.Size(w.ctx, leaves[0]); err == nil {
			t.Error("a leaf below the root was fetched")
		}
	})
}

func TestTextTravelsCompressed(t *testing.T) {
	const size = 8 << 20
	for name, limits := range map[string]exchange.Limits{
		"on a slow line":         {},
		"under an upload limit":  {UpBytesPerSec: 1 << 20},
		"under a download limit": {DownBytesPerSec: 1 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 50*time.Millisecond, func(w *world) {
				theirs, mine := blockstore.NewMem(), blockstore.NewMem()
				root := must.Get(build.File(w.ctx, theirs, bytes.NewReader(table(size)), build.Options{})).Cid
				seed, h := w.host(10*mbit, 100*mbit), w.host(10*mbit, 100*mbit)
				w.run(seed, exchange.Options{Store: theirs, Links: linksOf, Limits: limits})
				x := w.run(h, exchange.Options{Store: mine, Links: linksOf, Limits: limits})
				connect(t, h, seed)

				began := time.Now()
				fetch(w.ctx, t, x, mine, root)
				if took, plain := time.Since(began), linkTime(size, 10*mbit); took > plain/2 {
					t.Errorf("took %v, and the plain bytes would take %v", took, plain)
				}
			})
		})
	}
}

func TestUnrelatedFileIsNotSearchedToItsEnd(t *testing.T) {
	testbed.Long(t)
	inWorld(t, 20*time.Millisecond, func(w *world) {
		const leafSize, leaves = 192 << 10, 768
		u := &update{world: w, t: t, theirs: blockstore.NewMem(), seed: w.host(100*mbit, 100*mbit)}
		profile := build.V1_2025
		profile.ChunkSize = leafSize
		u.root = must.Get(build.File(w.ctx, u.theirs, bytes.NewReader(randomBytes(1, leaves*leafSize)), build.Options{Profile: profile})).Cid
		u.sender = w.run(u.seed, exchange.Options{Store: u.theirs, Links: linksOf})

		// A medium description has a 250th of its leaf's bytes.
		extra := u.receive(olderOf(randomBytes(2, 1<<20), anyPeer)) - leaves*leafSize
		if limit := int64(leaves * leafSize / 250 * 2 / 3); extra > limit {
			t.Errorf("the descriptions have taken %d bytes, want at most %d", extra, limit)
		}
	})
}
