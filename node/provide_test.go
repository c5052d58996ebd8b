package node_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

func addText(t *testing.T, n *node.Node, text string, o node.AddOptions) cid.Cid {
	t.Helper()
	link, err := n.Add(t.Context(), strings.NewReader(text), o)
	if err != nil {
		t.Fatal(err)
	}
	return link.Cid
}

// providers counts who says to have c.
func providers(t *testing.T, n *node.Node, c cid.Cid) (count int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, err := range n.FindProviders(ctx, c) {
		if err != nil {
			t.Fatal(err)
		}
		count++
	}
	return count
}

// What was added without a network is announced by the next start that has one, whether it is
// pinned or not, and what was collected is not. A pin of which the journal knows nothing is one
// of an earlier release.
func TestPromisesWithoutNetwork(t *testing.T) {
	ctx := t.Context()
	store, state := blockstore.NewMem(), dssync.MutexWrap(ds.NewMapDatastore())
	n, err := node.Open(ctx, node.Options{Offline: true, Store: store, State: state})
	if err != nil {
		t.Fatal(err)
	}
	old := addText(t, n, "pinned by an earlier release", node.AddOptions{})
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: "/journal", KeysOnly: true}) {
		if err != nil || state.Delete(ctx, ds.NewKey(e.Key)) != nil {
			t.Fatal(err)
		}
	}
	collected := addText(t, n, "collected", node.AddOptions{NoPin: true})
	if r, err := n.GC(ctx, node.GCOptions{}); err != nil || r.Removed != 1 {
		t.Fatalf("collected %+v, %v", r, err)
	}
	pinned := addText(t, n, "pinned", node.AddOptions{})
	loose := addText(t, n, "not pinned", node.AddOptions{NoPin: true})
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}

	hub := online(t, node.Options{})
	owner := online(t, node.Options{Store: store, State: state, Bootstrap: hub.Addrs()})
	testbed.Await(t, time.Minute, "announcements", func() bool { s := owner.Stats().DHT; return s.Provided == 3 && s.Pending == 0 })
	for text, c := range map[string]cid.Cid{"old": old, "pinned": pinned, "loose": loose} {
		if n := providers(t, hub, c); n != 1 {
			t.Errorf("%s: %d providers", text, n)
		}
	}
	if n := providers(t, hub, collected); n != 0 {
		t.Errorf("%d provide what was collected", n)
	}
}

// A collection ends the promise of what it takes, and of nothing else.
func TestCollectedIsNotPromised(t *testing.T) {
	ctx := t.Context()
	hub := online(t, node.Options{})
	n := online(t, node.Options{Bootstrap: hub.Addrs()})
	addText(t, n, "stays", node.AddOptions{})
	gone, err := n.Add(ctx, bytes.NewReader(randomBytes(3, 3<<20)), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, time.Minute, "announcements", func() bool { return n.Stats().DHT.Provided == 2 })
	if err := n.Unpin(ctx, gone.Cid); err != nil {
		t.Fatal(err)
	}
	if _, err := n.GC(ctx, node.GCOptions{DryRun: true}); err != nil || n.Stats().DHT.Provided != 2 {
		t.Errorf("after a dry run: %+v, %v", n.Stats().DHT, err)
	}
	if _, err := n.GC(ctx, node.GCOptions{}); err != nil {
		t.Fatal(err)
	}
	if s := n.Stats().DHT; s.Provided+s.Pending != 1 {
		t.Errorf("after the collection: %+v", s)
	}
}
