package mfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/ipfs/boxo/ipld/merkledag"
	ft "github.com/ipfs/boxo/ipld/unixfs"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

var errNotUnixFS = errors.New("source must be a valid UnixFS (dag-pb or raw codec)")

// dag is boxo's view of the blocks during one call. New blocks stay in memory until they are known to be needed.
type dag struct {
	from block.Getter

	mu     sync.Mutex // guards the following fields
	added  map[cid.Cid]block.Block
	size   int   // of added, in bytes
	failed error // of the first Get that failed: boxo takes some such errors for an absent entry, and overwrites it
}

var _ ipld.DAGService = (*dag)(nil)

func newDAG(from block.Getter) *dag { return &dag{from: from, added: make(map[cid.Cid]block.Block)} }

// empty returns the block of an empty folder or file. Every node has these, even if a private share contains them.
func empty(c cid.Cid) (block.Block, bool) {
	if c.Prefix().MhLength == 0 {
		return block.Inline(c)
	}
	for _, data := range []string{"\x0a\x02\x08\x01", "\x0a\x04\x08\x02\x18\x00", ""} {
		if b, err := block.Verify(c, []byte(data)); err == nil {
			return b, true
		}
	}
	return block.Block{}, false
}

// public reads no private block.
type public struct{ session *node.Session }

func (p public) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if b, ok := empty(c); ok {
		return b, nil
	}
	return p.session.Get(node.PublicOnly(ctx), c)
}

// Prefetch implements block.Prefetcher.
func (p public) Prefetch(ctx context.Context, cids ...cid.Cid) {
	p.session.Prefetch(node.PublicOnly(ctx), cids...)
}

// local returns the stored public blocks.
func (f *FS) local() block.Getter { return public{f.node.Local().(*node.Session)} }

// network returns the public blocks, here or at peers, until ctx ends.
func (f *FS) network(ctx context.Context) block.Getter { return public{f.session(ctx)} }

func (d *dag) Get(ctx context.Context, c cid.Cid) (_ ipld.Node, err error) {
	d.mu.Lock()
	b, ok := d.added[c]
	d.mu.Unlock()
	if !ok {
		b, err = d.from.Get(ctx, c)
	}
	var nd ipld.Node
	if err == nil {
		nd, err = decode(b)
	}
	// boxo cancels its own reads of a sharded folder when it has seen enough.
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.failed == nil {
			d.failed = err
		}
	}
	return nd, err
}

// err returns the first failure of Get.
func (d *dag) err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failed
}

func decode(b block.Block) (ipld.Node, error) {
	switch b.Cid().Type() {
	case cid.Raw:
		return merkledag.DecodeRawBlock(b)
	case cid.DagProtobuf:
		nd, err := merkledag.DecodeProtobufBlock(b)
		if err == nil {
			_, err = ft.ExtractFSNode(nd)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", errNotUnixFS, b.Cid(), err)
		}
		return nd, nil
	}
	return nil, errNotUnixFS
}

func (d *dag) GetMany(ctx context.Context, cids []cid.Cid) <-chan *ipld.NodeOption {
	out := make(chan *ipld.NodeOption, len(cids))
	defer close(out)
	for _, c := range cids {
		nd, err := d.Get(ctx, c)
		if out <- (&ipld.NodeOption{Node: nd, Err: err}); err != nil {
			break
		}
	}
	return out
}

func (d *dag) Add(_ context.Context, nd ipld.Node) error {
	c := nd.Cid()
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.added[c]; ok {
		return nil
	}
	b, err := block.Verify(c, bytes.Clone(nd.RawData())) // boxo changes nodes in place
	if err == nil {
		d.added[c], d.size = b, d.size+b.Size()
	}
	return err
}

func (d *dag) AddMany(ctx context.Context, nodes []ipld.Node) error {
	for _, nd := range nodes {
		if err := d.Add(ctx, nd); err != nil {
			return err
		}
	}
	return nil
}

// Remove does nothing: garbage collection removes blocks.
func (d *dag) Remove(context.Context, cid.Cid) error { return nil }

// RemoveMany does nothing either.
func (d *dag) RemoveMany(context.Context, []cid.Cid) error { return nil }

// take returns the added blocks and forgets them, if they have at least sizeMin bytes.
func (d *dag) take(sizeMin int) []block.Block {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.size < sizeMin {
		return nil
	}
	blocks := slices.Collect(maps.Values(d.added))
	d.added, d.size = make(map[cid.Cid]block.Block), 0
	return blocks
}

// takeBelow returns and forgets the added blocks that root reaches. The others were steps on the way.
func (d *dag) takeBelow(root cid.Cid) (blocks []block.Block) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for stack := []cid.Cid{root}; len(stack) > 0; {
		b, ok := d.added[stack[len(stack)-1]]
		if stack = stack[:len(stack)-1]; !ok {
			continue
		}
		delete(d.added, b.Cid())
		blocks, d.size = append(blocks, b), d.size-b.Size()
		links, _ := codec.Links(b) // it was decoded or encoded a moment ago
		for _, l := range links {
			stack = append(stack, l.Cid)
		}
	}
	return blocks
}

// store puts blocks. It refuses content that is private here, since MFS could not read it back.
func (f *FS) store(ctx context.Context, to block.Putter, blocks []block.Block) error {
	if err := to.Put(ctx, blocks...); err != nil {
		return err
	}
	for _, b := range blocks {
		err := f.node.CheckPublic(ctx, b.Cid())
		if errors.Is(err, node.ErrPrivate) {
			if _, ok := empty(b.Cid()); ok {
				continue
			}
			return fmt.Errorf("store in MFS: %w; to publish it, add it with a pin first", err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
