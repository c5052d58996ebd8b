package node_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// A document of version 1 leaves its gossip topic and joins it again, and the exchange withholds its commits meanwhile.
func TestDocsGoOfflineAndComeBack(t *testing.T) {
	a, b := online(t, node.Options{}), online(t, node.Options{})
	da, err := docs(t, a).CreatePublic(t.Context(), "notes")
	if err != nil {
		t.Fatal(err)
	}
	ticket, err := da.Share(t.Context(), commit.Write)
	if err != nil {
		t.Fatal(err)
	}
	docs(t, b).SetOnline(false)
	if _, err := b.JoinDoc(t.Context(), ticket, ""); !errors.Is(err, replica.ErrOffline) || len(b.Peers()) > 0 {
		t.Errorf("an offline join: %v, with %d peers", err, len(b.Peers()))
	}
	docs(t, b).SetOnline(true)
	db, err := b.JoinDoc(t.Context(), ticket, "")
	if err != nil {
		t.Fatal(err)
	}
	count := func(d *replica.Doc) commit.ID {
		id, err := d.Update(t.Context(), func(tx *crdt.Tx) error { tx.Counter("n").Add(1); return nil })
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	for round := range 3 {
		docs(t, a).SetOnline(false)
		count(db)
		id := count(da)
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(round)*200*time.Millisecond)
		if _, err := b.Session(ctx).Get(ctx, id.Cid()); err == nil {
			t.Error("a commit has left an offline replica")
		}
		cancel()
		docs(t, a).SetOnline(true)
		for i, d := range []*replica.Doc{da, db} { // first what was missed, then announcements in both directions
			eventually(t, d, fmt.Sprintf(`{"n":%d}`, 4*round+2+i))
			count(d)
			eventually(t, []*replica.Doc{db, da}[i], fmt.Sprintf(`{"n":%d}`, 4*round+3+i))
		}
	}
	if score := b.PeerScore(a.ID()); b.Stats().Standing.Faults > 0 {
		t.Errorf("going offline has cost: %+v", score)
	}
}
