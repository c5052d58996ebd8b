package node_test

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// keeperMethods returns the rows of methods for keepers.
func keeperMethods() []method {
	stranger := func(f *fixture) peer.AddrInfo { return peer.AddrInfo{ID: f.stranger} }
	return []method{
		{"replica.Doc.AddKeeper", onPrivate | mayFail, func(f *fixture) []any { return []any{stranger(f)} }},
		{"replica.Doc.AddKeeperCard", onPrivate | mayFail, func(f *fixture) []any { return []any{newCard(), stranger(f)} }},
		{"replica.Doc.AddKeeperLater", onPrivate | mayFail, func(f *fixture) []any { return []any{peer.AddrInfo{ID: f.n.ID()}} }},
		{"replica.Doc.WaitKept", onPrivate | mayFail | takesZero, with([]commit.ID{})},
		{"replica.Doc.IsKeeper", onPrivate | reports, nil},
		{"replica.Doc.Keepers", onPrivate, nil},
		{"replica.Replica.DropKept", mayFail, with(commit.ID{1})},
		{"replica.Replica.KeeperStats", reports, nil},
		{"replica.Replica.Kept", 0, nil},
	}
}
