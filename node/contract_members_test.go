package node_test

import (
	"crypto/rand"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// membersMethods returns the rows of methods for membership and linked devices.
func membersMethods() []method {
	// The fixture's peer stays unlinked: it would share its documents with every fixture.
	noLink := func(f *fixture) []any { return []any{f.docTicket(), "name"} }
	ofTicket := func(f *fixture) []any { return []any{f.docTicket()} }
	return []method{
		{"node.Node.JoinLink", mayFail, noLink},
		{"node.Node.Link", varies, with(node.LinkOptions{})},
		{"node.Node.RecoverDoc", varies, ofRecovery},

		{"replica.Replica.Changed", varies | reports, nil},
		{"replica.Replica.Indexes", 0, nil},
		{"replica.Replica.JoinLink", mayFail, noLink},
		{"replica.Replica.Link", varies, with("name")},
		{"replica.Replica.Linked", 0, nil},
		{"replica.Replica.ListRecoverable", 0, func(f *fixture) []any { return []any{replica.NewRecoveryKey(), f.peerInfo()} }},
		{"replica.Replica.Recover", varies, ofRecovery},
		{"replica.Replica.RestoreLinks", 0, func(f *fixture) []any { return []any{docs(f.t, f.peer)} }},
		{"replica.Replica.Unlink", mayFail, func(*fixture) []any { return []any{newCard().Device} }},
		{"replica.Replica.Withdraw", mayFail, ofTicket},

		{"replica.Doc.Redeemed", onPrivate | reports, ofTicket},
		{"replica.Doc.AddDevice", varies | onPrivate | mayFail, func(*fixture) []any { return []any{newCard()} }},
		{"replica.Doc.ForkPrivate", 0, func(f *fixture) []any {
			return []any{rand.Text(), replica.PrivateOptions{Recovery: newCard()}, []commit.ID{f.head}}
		}},
		{"replica.Doc.InviteCard", varies | onPrivate, func(*fixture) []any { return []any{newCard(), commit.Write} }},
		{"replica.Doc.Remove", varies | onPrivate, func(f *fixture) []any { return []any{f.newReader(), replica.RemoveOptions{}} }},
		{"replica.Doc.Revive", varies | onPrivate, func(*fixture) []any { return []any{newCard(), commit.Write} }},
		{"replica.Doc.SetRole", varies | onPrivate, func(f *fixture) []any { return []any{f.newReader(), commit.Write} }},

		{"replica.Doc.LateWork", onPrivate, nil},
		{"replica.Doc.LostWork", onPrivate, nil},
		{"replica.Doc.Reapply", onPrivate, func(*fixture) []any { return []any{replica.ReapplyOptions{}} }},
		{"replica.RecoveryKey.Card", 0, nil},
		{"replica.RecoveryKey.LogValue", 0, nil},
		{"replica.RecoveryKey.String", 0, nil},
	}
}

func ofRecovery(f *fixture) []any {
	key, lost := replica.NewRecoveryKey(), commit.Grant{Card: newCard(), Role: commit.Owner}
	d := must.Get(docs(f.t, f.n).CreatePrivate(f.t.Context(), "", replica.PrivateOptions{Recovery: key.Card(), Members: []commit.Grant{lost}}))
	return []any{key, replica.RecoverOptions{Doc: d.ID(), Lost: lost.Card.Device}}
}

// newReader invites a new device to the fixture's private document.
func (f *fixture) newReader() commit.Author {
	card := newCard()
	must.Get(f.private.InviteCard(f.t.Context(), card, commit.Read))
	return card.Device
}
