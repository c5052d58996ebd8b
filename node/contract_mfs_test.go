package node_test

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
)

// mfsMethods returns the rows of the methods that MFS is built on.
func mfsMethods() []method {
	return []method{
		{"node.Node.CheckPublic", takesZero, func(f *fixture) []any { return []any{[]cid.Cid{f.file}} }},
		{"node.Node.CopyIn", 0, ofFile},
		{"node.Node.DeferMFS", 0, with(func(context.Context) error { return nil })},
		{"node.Node.MFSRoot", 0, nil},
		{"node.Node.SetMFSRoot", takesZero, with(node.MFSRoot{}, node.MFSRoot{})},
		{"node.Node.Stage", 0, with(func(block.Putter) error { return nil })},
	}
}
