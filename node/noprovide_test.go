package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestNoProvideAnnouncesOnlyTickets(t *testing.T) {
	t.Parallel()
	ctx, dir, hub := t.Context(), t.TempDir(), online(t, node.Options{})
	n := must.Get(node.Open(ctx, node.Options{Repo: dir, Offline: true}))
	before := must.Get(n.Add(ctx, strings.NewReader("before"), node.AddOptions{})).Cid
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = online(t, node.Options{Repo: dir, NoProvide: true, Bootstrap: hub.Addrs()})
	after := must.Get(n.Add(ctx, strings.NewReader("after"), node.AddOptions{})).Cid
	if n.Provide(ctx, after) == nil {
		t.Error("Provide succeeds")
	}
	shared := must.Get(n.Add(ctx, strings.NewReader("shared"), node.AddOptions{Share: &node.ShareOptions{}})).Cid
	key := must.Get(ticket.Parse(must.Get(n.Ticket(ctx, shared)))).Secret.Key()
	announced := func(c cid.Cid) (found bool) {
		for _, err := range hub.FindProviders(ctx, c) {
			found = found || err == nil
		}
		return found
	}
	for deadline := time.Now().Add(time.Minute); !announced(key); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the ticket is not announced")
		}
	}
	if announced(before) || announced(after) {
		t.Error("a pin is announced")
	}
}
