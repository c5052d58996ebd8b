package node_test

import (
	"crypto/ed25519"
	"crypto/rand"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// privateMethods returns the rows of methods for the basics of private documents.
func privateMethods() []method {
	return []method{
		{"replica.Replica.Card", 0, nil},
		{"replica.Replica.CreatePrivate", 0, func(*fixture) []any {
			return []any{rand.Text(), replica.PrivateOptions{Recovery: newCard()}}
		}},
		{"replica.Doc.Amend", varies | onPrivate, func(*fixture) []any {
			return []any{crdt.Amendment{Grants: []commit.Grant{{Card: newCard(), Role: commit.Read}}}}
		}},
		{"replica.Doc.Devices", onPrivate, nil},
		{"replica.Doc.Locked", onPrivate, nil},
		{"replica.Doc.Unconfirmed", onPrivate, nil},
		{"replica.Doc.Confirm", onPrivate, nil},
		{"replica.Doc.Private", onPrivate, nil},
	}
}

// newCard returns the contact card of a new device.
func newCard() commit.Card {
	_, key, err := ed25519.GenerateKey(nil)
	return commit.NewCard(must.Get(key, err), commit.Person{})
}

func (f *fixture) newPrivateDoc(n *node.Node) *replica.Doc {
	return must.Get(docs(f.t, n).CreatePrivate(f.t.Context(), rand.Text(), replica.PrivateOptions{Recovery: newCard()}))
}
