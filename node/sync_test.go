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

// privateNotes gives a guest the role write in a new private document "notes" of an owner.
func privateNotes(t *testing.T, owner, guest *node.Node, internet bool) {
	t.Helper()
	_, err := docs(t, owner).CreatePrivate(t.Context(), "notes", replica.PrivateOptions{Recovery: newCard()})
	must.Succeed(t, err)
	given, err := owner.ShareDoc(t.Context(), "notes", node.DocShareOptions{Role: commit.Write, Internet: internet})
	must.Succeed(t, err)
	_, err = guest.JoinDoc(t.Context(), given, "notes")
	must.Succeed(t, err)
	setNote(t, guest, "a")
	eventually(t, notesAt(t, owner), `{"a":1}`)
}

func notesAt(t *testing.T, n *node.Node) *replica.Doc {
	t.Helper()
	d, err := docs(t, n).Open(t.Context(), "notes")
	must.Succeed(t, err)
	return d
}

func setNote(t *testing.T, n *node.Node, key string) {
	t.Helper()
	_, err := notesAt(t, n).Update(t.Context(), func(tx *crdt.Tx) error { tx.Set(key, 1); return nil })
	must.Succeed(t, err)
}

// Both members come back at other ports, so only the DHT leads from one to the other.
func TestPrivateMembersFindEachOtherByPeerID(t *testing.T) {
	hub := unrelayed(t, node.Options{})
	ownerOptions := node.Options{Repo: t.TempDir(), Bootstrap: hub.Addrs()}
	guestOptions := node.Options{Repo: t.TempDir(), Bootstrap: hub.Addrs()}
	owner, guest := unrelayed(t, ownerOptions), unrelayed(t, guestOptions)
	privateNotes(t, owner, guest, false)
	must.Succeed(t, errors.Join(owner.Close(), guest.Close()))
	owner = unrelayed(t, ownerOptions)
	setNote(t, owner, "b")
	guest = unrelayed(t, guestOptions)
	eventually(t, notesAt(t, guest), `{"a":1,"b":1}`)
}

func TestPrivateInternetDocumentSyncsAfterRestarts(t *testing.T) {
	public := standIn(t)
	ownerOptions, guestOptions := node.Options{Repo: t.TempDir()}, node.Options{Repo: t.TempDir(), Network: "other"}
	owner, guest := unrelayed(t, ownerOptions), unrelayed(t, guestOptions)
	privateNotes(t, owner, guest, true)

	must.Succeed(t, errors.Join(owner.Close(), guest.Close()))
	owner = unrelayed(t, ownerOptions) // at another port
	setNote(t, owner, "b")
	testbed.Await(t, time.Minute, "visit after the restart", func() bool { return seesPeer(owner, public.ID()) })
	guest = unrelayed(t, guestOptions)
	eventually(t, notesAt(t, guest), `{"a":1,"b":1}`)
	if st := owner.Stats(); st.DHT.TableSize > 0 || st.Gossip.Peers > 0 {
		t.Errorf("outsiders are in the owner's network: %+v, %+v", st.DHT, st.Gossip)
	}

	must.Succeed(t, docs(t, owner).Forget(t.Context(), "notes"))
	testbed.Await(t, time.Minute, "end of the visit", func() bool { return !seesPeer(owner, public.ID()) })
}
