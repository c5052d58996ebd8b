package ending

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

func blockOf(n codec.Node) block.Block {
	return must.Get(block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf, Hash: multihash.SHA2_256}))
}

func fileOf(size int) codec.Node {
	return codec.Node{Type: codec.TypeFile, Data: bytes.Repeat([]byte{0x18}, size), HasSize: true, Size: uint64(size)}
}

func TestAnEndingTellsWhatTheBlockDoes(t *testing.T) {
	store := blockstore.NewMem()
	for _, first := range []int{100, 16300} { // lengths gain a byte at 128 and 16,384
		for size := first; size < first+200; size++ {
			n := fileOf(size)
			if size%3 > 0 {
				n.Mode, n.ModTime = 0o755, time.Unix(-1, int64(size%2))
			}
			b := blockOf(n)
			must.Succeed(t, store.Put(t.Context(), b))
			want := must.Get(unixfs.Stat(t.Context(), store, b.Cid()))
			if got, ok, err := decode(bytes.NewReader(encode(b.RawData())), b.Cid()); !ok || got != want {
				t.Fatalf("got %+v, %v; want %+v", got, err, want)
			}
		}
	}
}

func TestOnlyAWholeFileIsDescribed(t *testing.T) {
	links := []codec.Link{{Cid: blockOf(fileOf(9)).Cid()}}
	for _, n := range []codec.Node{
		{Type: codec.TypeDir, Links: links, Mode: 0o755},
		{Type: codec.TypeSymlink, Data: make([]byte, 300)},
		{Type: codec.TypeFile, Links: links, HasSize: true, Size: 9, BlockSizes: []uint64{9}},
	} {
		b := blockOf(n)
		if _, ok, err := decode(bytes.NewReader(encode(b.RawData())), b.Cid()); ok || err != nil {
			t.Errorf("%+v: %t, %v", n, ok, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	b := blockOf(fileOf(1000))
	honest := encode(b.RawData())
	for i := range honest {
		forged := slices.Clone(honest)
		forged[i] ^= 0x40
		f.Add(forged)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, ok, _ := decode(bytes.NewReader(data), b.Cid()); ok != bytes.HasPrefix(data, honest) {
			t.Errorf("accepted: %t", ok)
		}
	})
}

type sources struct {
	peers  []peer.ID
	secret cid.Cid
}

func (s sources) Find(context.Context, cid.Cid) []peer.ID               { return s.peers }
func (s sources) Regain(context.Context, cid.Cid) bool                  { return true }
func (s sources) MayLearn(_ context.Context, _ peer.ID, c cid.Cid) bool { return c != s.secret }

// The first source is of an earlier release, and the second never answers.
func TestOnlyPermittedBlocksAreDescribed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := must.Get(mocknet.FullMeshConnected(4))
		defer net.Close()
		hosts := net.Hosts()
		hosts[1].SetStreamHandler(Protocol, func(network.Stream) {})

		open, withheld, secret, missing := blockOf(fileOf(1)), blockOf(fileOf(2)), blockOf(fileOf(3)), blockOf(fileOf(4))
		store := blockstore.NewMem()
		must.Succeed(t, store.Put(t.Context(), open, withheld, secret))
		server := Server{Life: new(lifetime.Lifetime), Host: hosts[2], Store: store, MayServe: func(_ peer.ID, c cid.Cid) bool { return c != withheld.Cid() }}
		defer server.Attach()()

		client := NewClient(hosts[3], sources{[]peer.ID{hosts[0].ID(), hosts[1].ID(), hosts[2].ID()}, secret.Cid()}, slog.Default())
		cids := append(slices.Repeat([]cid.Cid{missing.Cid()}, cidsMax), withheld.Cid(), secret.Cid(), open.Cid())
		if found := client.Describe(t.Context(), cids); len(found) != 1 || found[open.Cid()].Size != 1 {
			t.Errorf("found %v", found)
		}
	})
}

func TestRequestsBuyLimitedHashing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := must.Get(mocknet.FullMeshConnected(2))
		defer net.Close()
		hosts := net.Hosts()
		large := blockOf(fileOf(1 << 20))
		store := blockstore.NewMem()
		must.Succeed(t, store.Put(t.Context(), large))
		server := Server{Life: new(lifetime.Lifetime), Host: hosts[0], Store: store, MayServe: func(peer.ID, cid.Cid) bool { return true }}
		defer server.Attach()()

		began := time.Now()
		cids := slices.Repeat([]cid.Cid{large.Cid()}, 2*hashRateMax/large.Size()+2)
		must.Succeed(t, request(t.Context(), hosts[1], hosts[0].ID(), cids, make(map[cid.Cid]unixfs.Link)))
		if took := time.Since(began); took < time.Second {
			t.Errorf("twice the burst was hashed in %s, want a second or more", took)
		}
	})
}

// slowStore takes a while for each block.
type slowStore struct{ block.Getter }

func (s slowStore) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	<-time.After(10 * time.Millisecond)
	return s.Getter.Get(ctx, c)
}

func TestRequestsBeyondTheLimitWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := must.Get(mocknet.FullMeshConnected(2))
		defer net.Close()
		hosts, file, store := net.Hosts(), blockOf(fileOf(1000)), blockstore.NewMem()
		must.Succeed(t, store.Put(t.Context(), file))
		server := Server{Life: new(lifetime.Lifetime), Host: hosts[0], Store: slowStore{store}, MayServe: func(peer.ID, cid.Cid) bool { return true }}
		defer server.Attach()()

		var listings sync.WaitGroup
		for i := range 5 * streamsPerPeerMax {
			listings.Go(func() {
				client := NewClient(hosts[1], sources{peers: []peer.ID{hosts[0].ID()}}, slog.Default())
				if len(client.Describe(t.Context(), []cid.Cid{file.Cid()})) == 0 {
					t.Errorf("listing %d has to fetch the file", i)
				}
			})
		}
		listings.Wait()
	})
}
