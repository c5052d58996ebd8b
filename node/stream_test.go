package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A stream of a film that is larger than the store is paused near its end. An add and a pin then find room.
func TestStreamLeavesRoomForOthers(t *testing.T) {
	testbed.Long(t)
	const filmSize, played = 300 << 20, 260 << 20
	seed := online(t, node.Options{})
	film := unixfs.Path{Root: must.Get(seed.Add(t.Context(), io.LimitReader(rand.NewChaCha8([32]byte{}), filmSize), node.AddOptions{})).Cid}
	picture := must.Get(seed.Add(t.Context(), bytes.NewReader(randomBytes(1, 200_000)), node.AddOptions{})).Cid

	type reader interface {
		io.ReadCloser
		Progress() exchange.Progress
	}
	openTree := func(t *testing.T, n *node.Node) reader {
		tree := must.Get(n.Get(t.Context(), film))
		must.Get(tree.Next())
		return tree
	}
	for name, stream := range map[string]struct {
		open func(*testing.T, *node.Node) reader
		read int64
	}{
		"file":                     {func(t *testing.T, n *node.Node) reader { return must.Get(n.OpenFile(t.Context(), film)) }, played},
		"tree":                     {openTree, played},
		"tree paused at its start": {openTree, 1 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			n := online(t, node.Options{Repo: t.TempDir(), StorageMax: node.StorageMaxMin})
			meet(t, n, seed)
			r := stream.open(t, n)
			defer r.Close()
			must.Get(io.CopyN(io.Discard, r, stream.read))

			if _, err := n.Pin(t.Context(), unixfs.Path{Root: picture}, "", nil); err != nil {
				t.Error(err)
			}
			if _, err := n.Add(t.Context(), io.LimitReader(rand.NewChaCha8([32]byte{1}), 80<<20), node.AddOptions{}); err != nil {
				t.Error(err)
			}
			if ahead := r.Progress().Bytes - stream.read; ahead > 80<<20 {
				t.Errorf("the fetch is %d MiB ahead of its reader", ahead>>20)
			}
			if rest, err := io.Copy(io.Discard, r); err != nil || rest != filmSize-stream.read {
				t.Errorf("the rest of the film: %d bytes, %v", rest, err)
			}
		})
	}
}

func meet(t *testing.T, n, other *node.Node) {
	t.Helper()
	if err := n.Connect(t.Context(), other.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
}

// pickyStore has no room for one block.
type pickyStore struct {
	*blockstore.Mem
	refused cid.Cid
	onGet   func(cid.Cid)
}

func (s *pickyStore) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	s.onGet(c)
	return s.Mem.Get(ctx, c)
}

func (s *pickyStore) Put(ctx context.Context, blocks ...block.Block) error {
	if slices.ContainsFunc(blocks, func(b block.Block) bool { return b.Cid() == s.refused }) {
		return disk.ErrLimit
	}
	return s.Mem.Put(ctx, blocks...)
}

func TestPinFailsOnlyForItsOwnBlocks(t *testing.T) {
	ctx, seed := t.Context(), online(t, node.Options{})
	film := must.Get(seed.Add(ctx, bytes.NewReader(randomBytes(1, 500_000)), node.AddOptions{})).Cid
	picture := must.Get(seed.Add(ctx, bytes.NewReader(randomBytes(2, 2000)), node.AddOptions{})).Cid
	store := &pickyStore{Mem: blockstore.NewMem(), refused: film}
	var n *node.Node
	watchFilm := sync.OnceFunc(func() { must.Get(n.Session(ctx).Get(ctx, film)) })
	store.onGet = func(c cid.Cid) {
		if c == picture { // its pin is running
			watchFilm()
		}
	}
	n = online(t, node.Options{Store: store})
	meet(t, n, seed)

	if _, err := n.Pin(ctx, unixfs.Path{Root: picture}, "", nil); err != nil {
		t.Errorf("the picture: %v", err)
	}
	if _, err := n.Pin(ctx, unixfs.Path{Root: film}, "", nil); !errors.Is(err, disk.ErrLimit) {
		t.Errorf("the film: %v, want ErrLimit", err)
	}
}
