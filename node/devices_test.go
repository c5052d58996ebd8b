package node_test

import (
	"errors"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestInternetTicketsOfPrivateDocuments(t *testing.T) {
	for name, join := range map[string]func(t *testing.T, owner, guest *node.Node) error{
		"share": func(t *testing.T, owner, guest *node.Node) error {
			given := must.Get(owner.ShareDoc(t.Context(), "notes", node.DocShareOptions{Role: commit.Write, Internet: true}))
			return second(guest.JoinDoc(t.Context(), must.Get(replica.ParseTicket(given.String())), "notes"))
		},
		"link": func(t *testing.T, owner, guest *node.Node) error {
			return guest.JoinLink(t.Context(), must.Get(owner.Link(t.Context(), node.LinkOptions{Internet: true})), "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			public := standIn(t)
			ownerOptions, guestOptions := node.Options{Repo: t.TempDir()}, node.Options{Repo: t.TempDir(), Network: "other"}
			owner, guest := unrelayed(t, ownerOptions), unrelayed(t, guestOptions)
			open := func(n *node.Node) *replica.Doc { return must.Get(docs(t, n).Open(t.Context(), "notes")) }
			set := func(n *node.Node, key string) {
				must.Get(open(n).Update(t.Context(), func(tx *crdt.Tx) error { tx.Set(key, 1); return nil }))
			}
			must.Get(docs(t, owner).CreatePrivate(t.Context(), "notes", replica.PrivateOptions{Recovery: newCard()}))
			must.Succeed(t, join(t, owner, guest))
			set(guest, "a")
			eventually(t, open(owner), `{"a":1}`)

			must.Succeed(t, errors.Join(owner.Close(), guest.Close()))
			owner = unrelayed(t, ownerOptions) // at another port
			set(owner, "b")
			testbed.Await(t, time.Minute, "visit after the restart", func() bool { return seesPeer(owner, public.ID()) })
			guest = unrelayed(t, guestOptions)
			eventually(t, open(guest), `{"a":1,"b":1}`)
		})
	}
}
