package env

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// A bootstrap peer learns the CIDs of the repo's pins, and a ticket's issuer must not.
func TestTicketNamesNoBootstrapPeer(t *testing.T) {
	issuer := must.Get(peer.AddrInfoFromString("/ip4/192.168.7.2/tcp/4101/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"))
	given := ticket.Ticket{Network: node.DefaultNetwork, Peer: *issuer}
	for name, o := range map[string]node.Options{
		"the user's repo":  must.Get(new(Env).optionsFor(t.TempDir(), given)),
		"a temporary repo": temporary(node.Options{Network: "other"}, t.TempDir(), given),
	} {
		if len(o.Bootstrap) > 0 || len(o.Contacts) != 1 {
			t.Errorf("%s has the bootstrap peers %v and the contacts %v", name, o.Bootstrap, o.Contacts)
		}
	}
}
