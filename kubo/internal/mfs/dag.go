package mfs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
)

// dag reads and creates the blocks of one call. New blocks stay in memory until they are known to be needed.
type dag struct {
	from   block.Getter
	recent *recent
	added  map[cid.Cid]block.Block
	size   int // of added, in bytes
}

func (f *FS) newDAG(from block.Getter) *dag {
	return &dag{from: from, recent: &f.recent, added: make(map[cid.Cid]block.Block)}
}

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

// public is a session of the public view that also has the empty nodes.
type public struct{ *node.Session }

func (p public) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if b, ok := empty(c); ok {
		return b, nil
	}
	return p.Session.Get(ctx, c)
}

// local returns the stored public blocks.
func (f *FS) local() block.Getter { return public{f.node.Local().(*node.Session)} }

// network returns the public blocks, here or at peers, until ctx ends.
func (f *FS) network(ctx context.Context) block.Getter { return public{f.session(ctx)} }

func (d *dag) get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if b, ok := d.added[c]; ok {
		return b, ctx.Err()
	}
	return d.from.Get(ctx, c)
}

// load returns a decoded block, and the link to it.
func (d *dag) load(ctx context.Context, c cid.Cid) (part, codec.Link, error) {
	b, err := d.get(ctx, c)
	if err != nil {
		return part{}, codec.Link{}, err
	}
	p, ok := d.recent.get(c)
	if !ok {
		if p, err = decode(b); err != nil {
			return part{}, codec.Link{}, err
		}
		d.recent.put(c, p)
	}
	return p, codec.Link{Cid: c, Tsize: p.Tsize(b.Size())}, nil
}

// save adds the block of p.
func (d *dag) save(p part) (codec.Link, error) {
	data := p.Data
	if !p.isRaw() {
		data = p.Encode()
	}
	b, err := newBlock(data, p.format)
	if err != nil {
		return codec.Link{}, err
	}
	d.add(b)
	p.format = b.Cid().Prefix()
	d.recent.put(b.Cid(), p)
	return codec.Link{Cid: b.Cid(), Tsize: p.Tsize(b.Size())}, nil
}

func (d *dag) add(b block.Block) {
	if _, ok := d.added[b.Cid()]; !ok {
		d.added[b.Cid()], d.size = b, d.size+b.Size()
	}
}

// take returns the added blocks and forgets them, if they have at least sizeMin bytes.
func (d *dag) take(sizeMin int) []block.Block {
	if d.size < sizeMin {
		return nil
	}
	blocks := slices.Collect(maps.Values(d.added))
	d.added, d.size = make(map[cid.Cid]block.Block), 0
	return blocks
}

// takeBelow returns and forgets the added blocks that root reaches. The others were intermediate versions.
func (d *dag) takeBelow(root cid.Cid) (blocks []block.Block) {
	for stack := []cid.Cid{root}; len(stack) > 0; {
		b, ok := d.added[stack[len(stack)-1]]
		stack = stack[:len(stack)-1]
		if !ok {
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
		err := adapter.Of(f.node).CheckPublic(ctx, b.Cid())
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
