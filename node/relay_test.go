package node_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

func relayOptions() node.Options {
	return node.Options{Relay: true, Network: "relay-test", NoMDNS: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}}
}

func TestOnlyRelayIsReady(t *testing.T) {
	first, err := node.Open(t.Context(), relayOptions())
	if err != nil {
		t.Fatal(err)
	}
	if err := first.Ready(); err != nil {
		t.Errorf("the only relay: %v", err)
	}
	o := relayOptions()
	o.Bootstrap = first.Addrs()
	first.Close()
	second, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	if err := second.Ready(); !errors.Is(err, node.ErrAlone) {
		t.Errorf("a relay without its bootstrap peer and without reservations: %v", err)
	}
}

func TestRelayPolicyIsChecked(t *testing.T) {
	o := relayOptions()
	o.RelayPolicy.Allow = []peer.ID{"12D3KooW, as text"}
	if n, err := node.Open(t.Context(), o); err == nil {
		n.Close()
		t.Error("a peer ID that was cast from text is accepted")
	}
	o.RelayPolicy.Allow = []peer.ID{}
	n, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if err := n.SetRelayPolicy(node.RelayPolicy{PeerBytesPerSec: 1}); !errors.Is(err, exchange.ErrLimits) {
		t.Errorf("a byte per second: %v", err)
	}
	if p, err := n.RelayPolicy(); err != nil || p.Allow == nil || p.BytesPerSec != 100e6/8 || p.PeerBytesPerSec != 25e6/8 {
		t.Errorf("got %+v, %v; want an empty list and the default rates", p, err)
	}
}

// A refused node learns of it.
func TestReservationDenied(t *testing.T) {
	o := relayOptions()
	o.RelayPolicy.Allow = []peer.ID{}
	relay, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	o.Relay, o.Bootstrap = false, relay.Addrs()
	home, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	want := []node.Reservation{{Relay: relay.ID().String(), State: node.ReservationDenied}}
	testbed.Await(t, time.Minute, "both sides know of the refusal", func() bool {
		return slices.Equal(home.Reservations(), want) && relay.Stats().Relay.ReservationsDenied > 0
	})
}
