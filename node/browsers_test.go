package node_test

import (
	"bytes"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

func withQUIC(t *testing.T, o node.Options) *node.Node {
	o.Listen = []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"}
	return online(t, o)
}

// Filters and bans hold on every transport, and the peer that they keep out is not told of a success.
func TestRejectedOnEveryTransport(t *testing.T) {
	t.Parallel()
	everyone := netip.MustParsePrefix("0.0.0.0/0") // WebRTC dials loopback from any of the machine's addresses
	filtering := withQUIC(t, node.Options{AddrFilters: []netip.Prefix{everyone}})
	banning := withQUIC(t, node.Options{})
	var dials sync.WaitGroup // WebRTC refuses by silence
	for _, n := range []*node.Node{filtering, banning} {
		if len(n.Addrs()) != 4 {
			t.Fatalf("listens on %v", n.Addrs())
		}
		for _, addr := range n.Addrs() {
			visitor := online(t, node.Options{})
			if err := banning.BanPeer(t.Context(), visitor.ID()); err != nil {
				t.Fatal(err)
			}
			dials.Go(func() {
				if err := visitor.Connect(t.Context(), addr); err == nil {
					t.Errorf("connected to %s", addr)
				}
			})
		}
	}
	dials.Wait()

	var said []string
	for f := range filtering.Doctor(t.Context()) {
		if f.Name == "filters" {
			said = append(said, f.Found)
			break
		}
	}
	if len(said) != 1 || strings.Count(said[0], "0.0.0.0/0 blocks") != 2 {
		t.Errorf("doctor says %q", said)
	}
}

func TestBrowserTicket(t *testing.T) {
	relay := withQUIC(t, node.Options{Relay: true})
	issue := func(n *node.Node) (plain ticket.Ticket, b node.BrowserTicket, err error) {
		root, err := n.Add(t.Context(), bytes.NewReader([]byte("for a browser")), node.AddOptions{Share: &node.ShareOptions{}})
		if err != nil {
			t.Fatal(err)
		}
		text, err := n.Ticket(t.Context(), root.Cid)
		if err == nil {
			plain, err = ticket.Parse(text)
		}
		if err != nil || slices.ContainsFunc(plain.Peer.Addrs, maddr.IsBrowser) {
			t.Fatalf("an ordinary ticket has %v: %v", plain.Peer.Addrs, err)
		}
		b, err = n.BrowserTicket(t.Context(), text)
		return plain, b, err
	}

	direct, hidden := withQUIC(t, node.Options{}), withQUIC(t, node.Options{NoBrowsers: true})
	if _, _, err := issue(hidden); !errors.Is(err, node.ErrNoBrowsers) {
		t.Errorf("without listeners: %v", err)
	}
	if _, err := hidden.AddRoutes(t.Context(), node.RouteOptions{Via: relay.Addrs()[:1]}); err != nil {
		t.Fatal(err)
	}

	for n, via := range map[*node.Node]peer.ID{direct: "", hidden: relay.ID()} {
		plain, b, err := issue(n)
		if err != nil {
			t.Fatal(err)
		}
		got, err := ticket.Parse(b.Ticket)
		added := ma.FilterAddrs(got.Peer.Addrs, maddr.IsBrowser)
		if err != nil || got.Secret != plain.Secret || len(added) != 1 || len(got.Peer.Addrs) != len(plain.Peer.Addrs)+1 {
			t.Fatalf("the ticket has %v: %v", got.Peer.Addrs, err)
		}
		if days := time.Until(b.Expires).Hours() / 24; days < 13 || days > 28 || b.Relay != via.String() {
			t.Errorf("expires in %.1f days, by relay %q", days, b.Relay)
		}
		if again, err := n.BrowserTicket(t.Context(), b.Ticket); err != nil || again.Ticket != b.Ticket {
			t.Errorf("a second call changed the ticket: %v", err)
		}
		if err := online(t, node.Options{}).Connect(t.Context(), added[0].String()+"/p2p/"+n.ID().String()); err != nil {
			t.Error(err)
		}
	}
}
