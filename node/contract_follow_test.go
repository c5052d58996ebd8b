package node_test

import (
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// followMethods returns the rows of the methods that package crdt/app builds on.
func followMethods() []method {
	return []method{
		{"replica.Doc.Blame", 0, with([]string{"text"}, []commit.ID(nil))},
		{"replica.Doc.Find", 0, func(f *fixture) []any {
			return []any{crdt.Cursor{Heads: []commit.ID{f.head}, Kind: commit.Text, Path: []string{"text"}}, []commit.ID{f.head}}
		}},
		{"replica.Doc.Flush", 0, nil},
		{"replica.Doc.Follow", waits, with(func(replica.Step) {})},
		{"replica.Doc.FollowPacked", waits, with(func(replica.Step) {})},
		{"replica.Doc.Revert", mayFail, with("origin", []commit.ID{{1}})},
		{"replica.Doc.Transact", varies, with("origin", func(tx *crdt.Tx, _ []replica.Step) error { return edit(tx) })},
	}
}
