package dialerr_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/p2p/net/conngater"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
)

// peerOf is a host that speaks TCP, with the key of a private network unless that is 0.
func peerOf(t *testing.T, key byte, opts ...libp2p.Option) host.Host {
	t.Helper()
	opts = append(opts, libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.Transport(tcp.NewTCPTransport), libp2p.DisableMetrics())
	if key > 0 {
		opts = append(opts, libp2p.PrivateNetwork(pnet.PSK(bytes.Repeat([]byte{key}, 32))))
	}
	h, err := libp2p.New(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

func at(id peer.ID, addrs ...ma.Multiaddr) peer.AddrInfo { return peer.AddrInfo{ID: id, Addrs: addrs} }

// refusing returns an address where nobody listens. A closed listener's port may be given out again,
// so it is the dialling end of a connection that stays open.
func refusing(t *testing.T) ma.Multiaddr {
	t.Helper()
	loopback := ma.StringCast("/ip4/127.0.0.1/tcp/0")
	l, err := manet.Listen(loopback)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	c, err := (&manet.Dialer{LocalAddr: loopback}).Dial(l.Multiaddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.LocalMultiaddr()
}

// hangingUp returns an address that accepts one connection and closes it, as a process does that is killed.
func hangingUp(t *testing.T) ma.Multiaddr {
	t.Helper()
	l, err := manet.Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = c.Read(make([]byte, 1))
			c.Close()
		}
	}()
	return l.Multiaddr()
}

type noCircuits struct{}

func (noCircuits) AllowReserve(peer.ID, ma.Multiaddr) bool          { return true }
func (noCircuits) AllowConnect(peer.ID, ma.Multiaddr, peer.ID) bool { return false }

// behind returns a peer that holds a reservation at a new relay.
func behind(t *testing.T, o relay.Option) peer.AddrInfo {
	t.Helper()
	carrier, h := peerOf(t, 0), peerOf(t, 0)
	r, err := relay.New(carrier, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	if _, err := client.Reserve(t.Context(), h, at(carrier.ID(), carrier.Addrs()...)); err != nil {
		t.Fatal(err)
	}
	return at(h.ID(), ma.StringCast(fmt.Sprintf("%s/p2p/%s/p2p-circuit", carrier.Addrs()[0], carrier.ID())))
}

// TestOf: what libp2p says of real dials is understood.
func TestOf(t *testing.T) {
	gater, err := conngater.NewBasicConnectionGater(nil)
	if err != nil {
		t.Fatal(err)
	}
	h, other, off, banned := peerOf(t, 0, libp2p.ConnectionGater(gater)), peerOf(t, 0), peerOf(t, 0), peerOf(t, 0)
	if err := gater.BlockPeer(banned.ID()); err != nil {
		t.Fatal(err)
	}
	carrier := peerOf(t, 0)
	r, err := relay.New(carrier)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	by := ma.StringCast(fmt.Sprintf("%s/p2p/%s/p2p-circuit", carrier.Addrs()[0], carrier.ID()))
	full := relay.DefaultResources()
	full.MaxCircuits = 0
	secret, secret2 := peerOf(t, 1), peerOf(t, 2)
	for _, c := range []struct {
		from host.Host
		to   peer.AddrInfo
		want dialerr.Cause
	}{
		{h, at(off.ID(), refusing(t)), dialerr.Refused},
		{h, at(peerOf(t, 0).ID(), other.Addrs()...), dialerr.Stranger},
		{h, at(peerOf(t, 0).ID(), by), dialerr.Unrelayed},
		{h, behind(t, relay.WithResources(full)), dialerr.RelayFull},
		{h, behind(t, relay.WithACL(noCircuits{})), dialerr.RelayDenies},
		{h, at(peerOf(t, 0).ID(), hangingUp(t)), dialerr.Dropped},
		{h, at(peerOf(t, 0).ID()), dialerr.Nowhere},
		{h, at(banned.ID(), banned.Addrs()...), dialerr.Banned},
		{secret, at(secret2.ID(), secret2.Addrs()...), dialerr.Key},
		{secret, at(other.ID(), ma.StringCast("/ip4/127.0.0.1/udp/4101/quic-v1")), dialerr.Skipped},
	} {
		err := c.from.Connect(t.Context(), c.to)
		if err == nil {
			t.Errorf("want %s, and it was reached", c.want)
			continue
		}
		got := dialerr.Of(fmt.Errorf("connect: %w", err))
		if c.want == dialerr.Key && errors.Is(err, context.DeadlineExceeded) { // the noise looked like the start of a message
			got, c.want = got.From(c.from.Addrs()), dialerr.StalledOrKey
		}
		if c.want == dialerr.Key && got == dialerr.Dropped { // the other side noticed first
			got, c.want = got.From(c.from.Addrs()), dialerr.DroppedOrKey
		}
		if got != c.want {
			t.Errorf("%v: got %s, want %s", err, got, c.want)
		}
	}
}

// TestSum: of several addresses the one counts that explains most.
func TestSum(t *testing.T) {
	refused, silent := errors.New("connection refused"), context.DeadlineExceeded
	miss := func(addr string, err error) swarm.TransportError {
		return swarm.TransportError{Address: ma.StringCast(addr), Cause: err}
	}
	const relayed = "/ip4/192.0.0.129/tcp/4101/p2p/12D3KooWFiEnixs9a1UuZ4cZKqtzcZtMLWfgnxFD9AqoPfW3wZMe/p2p-circuit"
	for _, c := range []struct {
		tried []swarm.TransportError
		want  dialerr.Cause
	}{
		{[]swarm.TransportError{miss("/ip4/127.0.0.1/tcp/1", refused), miss("/ip4/192.168.1.2/tcp/1", silent)}, dialerr.Router},
		{[]swarm.TransportError{miss("/ip4/192.168.1.2/tcp/1", silent), miss("/ip4/192.0.0.141/tcp/1", silent)}, dialerr.Silent},
		{[]swarm.TransportError{miss("/ip4/192.168.1.2/tcp/1", silent), miss(relayed, refused)}, dialerr.Unrelayed},
		{[]swarm.TransportError{miss("/ip4/192.0.0.141/tcp/1", swarm.ErrDialBackoff)}, dialerr.Skipped},
		{[]swarm.TransportError{miss(relayed, refused), miss(relayed, errors.New("RESOURCE_LIMIT_EXCEEDED (201)"))}, dialerr.RelayFull},
		{[]swarm.TransportError{miss(relayed, fmt.Errorf("failed to negotiate security protocol: %w", silent))}, dialerr.Stalled},
		{nil, dialerr.Unknown},
	} {
		first, second := &swarm.DialError{DialErrors: c.tried}, &swarm.DialError{Cause: swarm.ErrNoGoodAddresses}
		if got := dialerr.Of(errors.Join(first, fmt.Errorf("again: %w", second))); got != c.want {
			t.Errorf("%v: got %s, want %s", c.tried, got, c.want)
		}
		if n := len(dialerr.Misses(first)); n != len(c.tried) {
			t.Errorf("%d misses of %d", n, len(c.tried))
		}
	}
}

func TestTimedOutHandshakeBlamesNoKey(t *testing.T) {
	err := &swarm.DialError{DialErrors: []swarm.TransportError{{Address: ma.StringCast("/ip4/192.168.1.2/tcp/1"),
		Cause: fmt.Errorf("failed to negotiate security protocol: %w", context.DeadlineExceeded)}}}
	c := dialerr.Of(err).From([]ma.Multiaddr{ma.StringCast("/ip4/192.168.1.3/udp/1/quic-v1")})
	if c != dialerr.Stalled || strings.Contains(c.Words()+c.Remedy(), "key") {
		t.Errorf("%s: %s; %s", c, c.Words(), c.Remedy())
	}
}

// TestFrom: it is told when the routers of both sides are in the way.
func TestFrom(t *testing.T) {
	home, open := []ma.Multiaddr{ma.StringCast("/ip4/192.168.1.2/tcp/1")}, []ma.Multiaddr{ma.StringCast("/ip4/192.0.0.129/tcp/1")}
	if a, b, c := dialerr.Router.From(home), dialerr.Router.From(open), dialerr.Refused.From(home); a != dialerr.Routers || b != dialerr.Router || c != dialerr.Refused {
		t.Errorf("got %s, %s, %s", a, b, c)
	}
}

// TestWords: each cause is told, and what helps is said where something does.
// A download stops waiting for a banned sender, but must wait for one that is merely offline.
func TestARefusedAddressIsNoBan(t *testing.T) {
	refused := swarm.TransportError{Address: ma.StringCast("/ip4/10.0.0.1/tcp/1"), Cause: swarm.ErrGaterDisallowedConnection}
	silent := swarm.TransportError{Address: ma.StringCast("/ip4/20.0.0.1/tcp/1"), Cause: context.DeadlineExceeded}
	for want, err := range map[dialerr.Cause]*swarm.DialError{
		dialerr.Silent:   {Cause: swarm.ErrAllDialsFailed, DialErrors: []swarm.TransportError{refused, silent}},
		dialerr.Filtered: {Cause: swarm.ErrNoGoodAddresses, DialErrors: []swarm.TransportError{refused}},
	} {
		if got := dialerr.Of(err); got != want {
			t.Errorf("got %q, want %q for %v", got, want, err)
		}
	}
}

func TestWords(t *testing.T) {
	all := []dialerr.Cause{dialerr.Refused, dialerr.Silent, dialerr.Router, dialerr.Routers, dialerr.Unrelayed, dialerr.Limited, dialerr.Key, dialerr.Stranger, dialerr.Banned, dialerr.Nowhere, dialerr.Skipped, dialerr.NoWay, dialerr.Clock, dialerr.Stalled, dialerr.StalledOrKey,
		dialerr.Dropped, dialerr.DroppedOrKey, dialerr.RelayFull, dialerr.RelayDenies, dialerr.Filtered}
	var said []string
	for _, c := range all {
		if c.Words() == dialerr.Unknown.Words() || slices.Contains(said, c.Words()) || c.Remedy() == "" || c.DialRemedy() == "" || strings.Contains(c.DialRemedy(), "sender") {
			t.Errorf("%s: %q, %q", c, c.Words(), c.Remedy())
		}
		said = append(said, c.Words())
	}
}
