package node_test

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// blocksMethods returns the rows of the methods for single blocks and peers, which Kubo's RPC is built on.
func blocksMethods() []method {
	leaf := func() block.Block { return must.Get(block.New([]byte("a leaf"), block.Prefix{Codec: cid.Raw})) }
	return []method{
		{"node.Node.Blocks", varies, nil},
		{"node.Node.AddPeering", 0, func(f *fixture) []any { return []any{f.peer.Addrs()} }},
		{"node.Node.Peering", varies, nil},
		{"node.Node.RemovePeering", 0, func(f *fixture) []any { return []any{f.stranger} }},
		{"node.Node.Disconnect", 0, func(f *fixture) []any { return []any{f.stranger} }},
		{"node.Node.Identify", varies, func(f *fixture) []any { return []any{f.peer.ID()} }},
		{"node.Node.NewBlockWriter", 0, nil},
		{"node.Node.PinDirect", 0, func(f *fixture) []any { return []any{cid.NewCidV1(cid.Raw, f.file.Hash()), "name"} }},
		{"node.Node.Public", 0, nil},
		{"node.Node.RemoveBlocks", 0, func(f *fixture) []any { return []any{[]cid.Cid{f.file}} }},
		{"node.BlockWriter.Close", closes, nil},
		{"node.BlockWriter.Flush", 0, nil},
		{"node.BlockWriter.Pin", 0, func(f *fixture) []any { return []any{"name", []cid.Cid{f.file}} }},
		{"node.BlockWriter.Put", 0, func(*fixture) []any { return []any{[]block.Block{leaf()}} }},
	}
}
