package node_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

// Two who know a document, and only a third peer that does not, find each other. A collection, which ends
// the promises of blocks that are gone, does not end that; to forget the document does.
func TestStrangersWithADocument(t *testing.T) {
	ctx := t.Context()
	hub := online(t, node.Options{})
	a, b := online(t, node.Options{Bootstrap: hub.Addrs()}), online(t, node.Options{Bootstrap: hub.Addrs()})
	da, err := docs(t, a).CreatePublic(ctx, "notes")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := da.Update(ctx, func(tx *crdt.Tx) error { tx.Set("by", "a"); return nil }); err != nil {
		t.Fatal(err)
	}
	db, err := docs(t, b).Open(ctx, da.ID().String())
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, db, `{"by":"a"}`)
	promised := func() int { s := a.Stats().DHT; return s.Provided + s.Pending }
	testbed.Await(t, time.Minute, "announcement", func() bool { return promised() == 1 })
	if _, err := a.GC(ctx, node.GCOptions{}); err != nil {
		t.Fatal(err)
	}
	if n := promised(); n != 1 {
		t.Errorf("after a collection %d announcements, want 1", n)
	}
	if err := docs(t, a).Forget(ctx, "notes"); err != nil {
		t.Fatal(err)
	}
	if n := promised(); n != 0 {
		t.Errorf("%d announcements of what was forgotten", n)
	}
}
