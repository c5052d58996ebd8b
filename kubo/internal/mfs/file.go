package mfs

import (
	"bytes"
	"context"
	"errors"
	"slices"

	chunker "github.com/ipfs/boxo/chunker"
	"github.com/ipfs/boxo/ipld/merkledag"
	"github.com/ipfs/boxo/ipld/unixfs/importer/helpers"
	"github.com/ipfs/boxo/ipld/unixfs/importer/trickle"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// depthMax bounds the levels that a write descends. It leaves room for those that an append adds.
	depthMax = unixfs.FileDepthMax / 2
	// emptyLeavesMax bounds the empty leaves at a file's start. Kubo adds one with each truncation, without end.
	emptyLeavesMax = 32
)

// editor changes the content of a file. Its DAGs are those of boxo's DagModifier, except where that loses bytes: no
// node that it makes has both data and links, since Kubo skips such data.
type editor struct {
	*dag
	format    cid.Prefix // of new nodes
	rawLeaves bool
}

// adopt checks a node of a file, and returns a copy that may be changed. Data beside links moves into a first leaf.
func (e editor) adopt(p part) (part, error) {
	wrongSize := p.size() >= codec.SizeMax || (p.HasSize && p.Size != p.size())
	if !p.isFile() || len(p.Links) != len(p.BlockSizes) || wrongSize {
		return p, errors.New("change the file: a node of it has a wrong type or size; remove it and write it anew")
	}
	p.Links, p.BlockSizes, p.Size, p.HasSize = slices.Clone(p.Links), slices.Clone(p.BlockSizes), p.size(), true
	for i := range p.Links {
		p.Type, p.Links[i].Name = codec.TypeFile, "" // encoding sorts links by name
	}
	if len(p.Links) > 0 && len(p.Data) > 0 {
		return e.lower(p)
	}
	return p, nil
}

// lower moves the data of a node into a new first leaf.
func (e editor) lower(p part) (part, error) {
	size := uint64(len(p.Data))
	leaf, err := e.save(part{codec.Node{Type: p.Type, Data: p.Data, Size: size, HasSize: true}, p.format})
	p.Links, p.BlockSizes = slices.Insert(p.Links, 0, leaf), slices.Insert(p.BlockSizes, 0, size)
	p.Type, p.Data, p.format.Codec = codec.TypeFile, nil, cid.DagProtobuf
	return p, err
}

// descend replaces the child i of p by its changed version.
func (e editor) descend(ctx context.Context, p part, i, depth int, change func(part) (part, error)) error {
	c := p.Links[i].Cid
	child, _, err := e.load(ctx, c)
	if err == nil {
		child, err = e.adopt(child)
	}
	if err == nil && (child.Size != p.BlockSizes[i] || depth >= depthMax) {
		err = &codec.FormatError{Cid: c, What: "file node too deep, or of another size than its parent claims"}
	}
	if err == nil {
		child, err = change(child)
	}
	if err == nil {
		p.Links[i], err = e.save(child)
	}
	return err
}

// overwrite replaces existing bytes of p.
func (e editor) overwrite(ctx context.Context, p part, offset uint64, data []byte, depth int) (_ part, err error) {
	if len(p.Links) == 0 {
		p.Data = bytes.Clone(p.Data)
		copy(p.Data[offset:], data)
	}
	for i := 0; i < len(p.Links) && len(data) > 0 && err == nil; i++ {
		if offset >= p.BlockSizes[i] {
			offset -= p.BlockSizes[i]
			continue
		}
		n := min(uint64(len(data)), p.BlockSizes[i]-offset)
		err = e.descend(ctx, p, i, depth, func(child part) (part, error) { return e.overwrite(ctx, child, offset, data[:n], depth+1) })
		offset, data = 0, data[n:]
	}
	return p, err
}

// truncate empties p. For the sake of Kubo's CIDs its first leaf stays, empty, and as CIDv0 unless it is raw.
func (e editor) truncate(ctx context.Context, p part, depth int) (_ part, err error) {
	switch first := slices.IndexFunc(p.BlockSizes, func(size uint64) bool { return size > 0 }); {
	case p.Size == 0:
	case first < 0:
		p.Data = []byte{}
		if !p.isRaw() {
			p.format = merkledag.V0CidPrefix()
		}
	case first >= emptyLeavesMax:
		p.Links, p.BlockSizes = nil, nil
	default:
		err = e.descend(ctx, p, first, depth, func(child part) (part, error) { return e.truncate(ctx, child, depth+1) })
		p.Links, p.BlockSizes = p.Links[:first+1], append(p.BlockSizes[:first], 0)
	}
	p.Size = 0
	return p, err
}

// extend appends leaves in the trickle layout.
func (e editor) extend(ctx context.Context, p part, leaves chunker.Splitter) (part, error) {
	service := boxoDAG{dag: e.dag}
	params := helpers.DagBuilderParams{Dagserv: service, Maxlinks: helpers.DefaultLinksPerBlock,
		CidBuilder: boxoFormat(e.format), RawLeaves: e.rawLeaves || p.isRaw()}
	builder, err := params.New(leaves)
	if err == nil {
		p, err = e.clearEdge(ctx, p, 0)
	}
	var nd ipld.Node
	if err == nil {
		nd, err = merkledag.DecodeProtobuf(p.Encode())
	}
	if err == nil {
		nd, err = trickle.Append(ctx, nd, builder)
	}
	if err != nil {
		return p, err
	}
	b, err := block.Verify(nd.Cid(), nd.RawData())
	if err == nil {
		p.Node, err = codec.Decode(b)
	}
	return p, err
}

// clearEdge takes the data out of the nodes that trickle.Append may give links: p, and the last child of each wide one.
func (e editor) clearEdge(ctx context.Context, p part, depth int) (part, error) {
	if len(p.Data) > 0 || p.isRaw() {
		return e.lower(p)
	}
	p.Type = codec.TypeFile
	if len(p.Links) <= helpers.DefaultLinksPerBlock {
		return p, nil
	}
	return p, e.descend(ctx, p, len(p.Links)-1, depth, func(child part) (part, error) { return e.clearEdge(ctx, child, depth+1) })
}

// finish saves the root. As in Kubo, a single raw leaf stands for a file without mode and time.
func (e editor) finish(p part) (codec.Link, error) {
	if e.rawLeaves && len(p.Links) == 1 && p.Links[0].Cid.Type() == cid.Raw && p.Mode == 0 && p.ModTime.IsZero() {
		return p.Links[0], nil
	}
	return e.save(p)
}

// boxoDAG is the part of a DAGService that trickle.Append uses.
type boxoDAG struct {
	ipld.DAGService
	dag *dag
}

func (s boxoDAG) Get(ctx context.Context, c cid.Cid) (ipld.Node, error) {
	b, err := s.dag.get(ctx, c)
	if err != nil {
		return nil, err
	}
	nd, err := merkledag.DecodeProtobuf(b.RawData())
	if err != nil {
		return nil, err
	}
	return nd, nd.SetCidBuilder(boxoFormat(c.Prefix()))
}

func (s boxoDAG) Add(_ context.Context, nd ipld.Node) error {
	b, err := block.Verify(nd.Cid(), bytes.Clone(nd.RawData())) // boxo changes nodes in place
	if err != nil {
		return err
	}
	s.dag.add(b)
	return nil
}

// boxoFormat is newBlock as a cid.Builder.
type boxoFormat cid.Prefix

func (f boxoFormat) GetCodec() uint64 { return f.Codec }

func (f boxoFormat) WithCodec(c uint64) cid.Builder {
	f.Codec = c
	return f
}

func (f boxoFormat) Sum(data []byte) (cid.Cid, error) {
	b, err := newBlock(data, cid.Prefix(f))
	return b.Cid(), err
}
