//go:build campaign

package model

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// The files are tiny, yet have three levels: a root, two inner nodes and six leaves.
const (
	plainCount = 8 // files that are no folders
	fileCount  = plainCount + 2
	chunkSize  = 2048 // bytes
	fanout     = 3
	halfSize   = fanout * chunkSize // the bytes below one inner node
)

func profile() build.Profile {
	return build.Profile{Name: "model", ChunkSize: chunkSize, LinksMax: fanout, ShardSize: 1 << 18, ShardFanout: 256}
}

// file is one of the files that steps choose from. Files 2k and 2k+1 have the same first half. Files 8 and 9
// are folders: 8 holds that half of file 0, and 9 all of file 0.
type file struct {
	index   int
	entries []entry
	root    cid.Cid
	blocks  []*piece // parents before their children
}

// entry is the content of a plain file, whose path is empty, or of a file in a folder.
type entry struct {
	path string
	data []byte
}

func entriesOf(index int) []entry {
	own := randomBytes(index, halfSize)
	if index < plainCount {
		return []entry{{"", slices.Concat(randomBytes(fileCount+index/2, halfSize), own)}}
	}
	return []entry{{"a", entriesOf(0)[0].data[:(index-plainCount+1)*halfSize]}, {"sub/b", own}}
}

// data returns the bytes of all entries.
func (f *file) data() (all []byte) {
	for _, e := range f.entries {
		all = append(all, e.data...)
	}
	return all
}

// holds reports whether the root of g is a block of f.
func (f *file) holds(g *file) bool { return slices.Contains(f.blocks, g.blocks[0]) }

// add adds f to a node.
func (f *file) add(ctx context.Context, n *node.Node, o node.AddOptions) (unixfs.Link, error) {
	o.Profile = profile()
	a := n.NewAdd(o)
	defer a.Abort()
	if err := f.write(ctx, a, ""); err != nil {
		return unixfs.Link{}, err
	}
	return a.Commit(ctx, nil)
}

// write gives the entries of f to an add, below a path.
func (f *file) write(ctx context.Context, a *node.Adder, below string) error {
	for _, e := range f.entries {
		if _, err := a.File(ctx, path.Join(below, e.path), bytes.NewReader(e.data), 0, time.Time{}); err != nil {
			return err
		}
	}
	return nil
}

func (f *file) String() string    { return fmt.Sprintf("file %d", f.index) }
func (f *file) name() string      { return fmt.Sprintf("name-%d", f.index) }
func (f *file) path() unixfs.Path { return unixfs.Path{Root: f.root} }

// piece is a block of one or more files.
type piece struct {
	block.Block
	label    string
	children []*piece
}

func (p *piece) String() string { return p.label }

// digest returns the hash alone, which every binary form of the CID contains.
func (p *piece) digest() []byte {
	h := p.Cid().Hash()
	return h[len(h)-32:]
}

// pieces is a set of blocks.
type pieces map[*piece]bool

func (s pieces) add(list ...*piece) {
	for _, p := range list {
		s[p] = true
	}
}

// addTree adds p and all blocks below it.
func (s pieces) addTree(p *piece) {
	s[p] = true
	for _, child := range p.children {
		s.addTree(child)
	}
}

// touches reports whether a block of f is in the set.
func (s pieces) touches(f *file) bool {
	return slices.ContainsFunc(f.blocks, func(p *piece) bool { return s[p] })
}

// library is all content. It is the same in every run.
type library struct {
	files  []*file
	blocks []*piece
	byHash map[string]*piece
}

func newLibrary(ctx context.Context) (*library, error) {
	n, err := node.Open(ctx, node.Options{Offline: true})
	if err != nil {
		return nil, err
	}
	defer n.Close()
	l := &library{byHash: make(map[string]*piece)}
	for i := range fileCount {
		f := &file{index: i, entries: entriesOf(i)}
		link, err := f.add(ctx, n, node.AddOptions{})
		if err != nil {
			return nil, err
		}
		f.root = link.Cid
		if _, err := l.walk(ctx, n.Local(), f, f.root); err != nil {
			return nil, err
		}
		l.files = append(l.files, f)
	}
	return l, nil
}

// walk appends the DAG below c to the blocks of f.
func (l *library) walk(ctx context.Context, from block.Getter, f *file, c cid.Cid) (*piece, error) {
	b, err := from.Get(ctx, c)
	if err != nil {
		return nil, err
	}
	links, err := codec.Links(b)
	if err != nil {
		return nil, err
	}
	p := l.find(c)
	if p == nil {
		p = &piece{Block: b, label: fmt.Sprintf("block %d of %s", len(f.blocks), f)}
		l.byHash[string(c.Hash())], l.blocks = p, append(l.blocks, p)
	}
	f.blocks, p.children = append(f.blocks, p), nil
	for _, link := range links {
		child, err := l.walk(ctx, from, f, link.Cid)
		if err != nil {
			return nil, err
		}
		p.children = append(p.children, child)
	}
	return p, nil
}

// find returns the block with the hash of c, or nil.
func (l *library) find(c cid.Cid) *piece { return l.byHash[string(c.Hash())] }

func randomBytes(seed, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(seed)}).Read(b)
	return b
}
