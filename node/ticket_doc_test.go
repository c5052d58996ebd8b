package node_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// A document's ticket names its network. From another one it opens while the issuer answers, and else says which to join.
func TestDocTicketOfAnotherNetwork(t *testing.T) {
	ctx, issuer := t.Context(), online(t, node.Options{Network: "family"})
	if _, err := must.Get(issuer.Docs()).CreatePublic(ctx, "notes"); err != nil {
		t.Fatal(err)
	}
	ticket := must.Get(replica.ParseTicket(must.Get(issuer.ShareDoc(ctx, "notes", node.DocShareOptions{})).String()))
	if got := issuer.TicketRoute(ticket.String()); got.Works != "this-machine" {
		t.Errorf("route: %+v", got)
	}
	if _, err := online(t, node.Options{Network: "other"}).JoinDoc(ctx, ticket, ""); err != nil {
		t.Errorf("while the issuer answers: %v", err)
	}
	if err := issuer.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := online(t, node.Options{Network: "other"}).JoinDoc(ctx, ticket, "")
	if !errors.Is(err, node.ErrNetwork) || !strings.Contains(err.Error(), "family") {
		t.Errorf("while it is away: %v", err)
	}
}
