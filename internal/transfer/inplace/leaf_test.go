package inplace

import (
	"bytes"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// A peer that is sent a node as a leaf blames the sender, so IsLeaf must hold for no block with links.
func TestIsLeaf(t *testing.T) {
	copies, err := disk.Open(t.TempDir(), disk.Options{})
	must.Succeed(t, err)
	defer copies.Close()
	s, err := Open(t.Context(), Options{Copies: copies, State: newState()})
	must.Succeed(t, err)
	newBlock := func(format uint64, data []byte) block.Block {
		b, err := block.New(data, block.Prefix{Codec: format})
		must.Succeed(t, err)
		return b
	}
	encode := func(size int, links ...codec.Link) []byte {
		n := codec.Node{Type: codec.TypeFile, Data: bytes.Repeat([]byte{1}, size), Links: links}
		return n.Encode()
	}
	stored, inFile := newBlock(cid.DagProtobuf, encode(256<<10)), newBlock(cid.DagProtobuf, encode(1000))
	link := codec.Link{Cid: stored.Cid()}
	node := newBlock(cid.DagProtobuf, encode(100, link))
	dataFirst := newBlock(cid.DagProtobuf, append(encode(200), node.RawData()[:2+node.RawData()[1]]...))
	must.Succeed(t, s.Put(t.Context(), stored, node, dataFirst))
	inPlace := []block.Block{inFile, newBlock(cid.Raw, node.RawData())}
	track(t, s, write(t, inPlace), inPlace)

	for name, c := range map[string]struct {
		block block.Block
		want  bool
	}{
		"a stored leaf":                     {stored, true},
		"a leaf in a file":                  {inFile, true},
		"a node whose bytes are also a raw": {node, false},
		"a node with its links last":        {dataFirst, false},
		"a missing leaf":                    {newBlock(cid.DagProtobuf, encode(300)), false},
	} {
		if got := s.IsLeaf(c.block.Cid()); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
