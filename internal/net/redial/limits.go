package redial

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// DialTimeMax bounds a dial on the slowest line.
	DialTimeMax = time.Minute
	// AwaitTime is how long an awaited peer may be silent: the longest round trip, after a few lost packets.
	AwaitTime = 2 * netpath.RTTMax
	// After its first answer a handshake may take handshakeTime and handshakeTrips round trips. It needs up to four
	// without loss.
	handshakeTime  = 4 * time.Second
	handshakeTrips = 8
	// overtimeStep is how often a dial in overtime checks whether the reason still holds.
	overtimeStep = 250 * time.Millisecond
	// limitsKey names a host's Limits in its peerstore, under its own ID.
	limitsKey = "p2pnode/dials"
)

// Limits decides how long the dials of one host may take. Most silent addresses are dead, and lookups wait for each, so
// they get a few seconds. A dial goes into overtime if its address has answered, or if its peer is awaited.
type Limits struct {
	peers peerstore.Peerstore

	mu       sync.Mutex              // guards the following field, and its values
	overtime map[peer.ID][]*overtime // one for each running call of Dial or Await at most
}

// overtime is a reason to go on dialling a peer.
type overtime struct {
	until time.Time
	addr  ma.Multiaddr // that has answered; nil for all addresses of an awaited peer
}

// NewLimits returns the limits for the host with that peerstore and ID, whose transports must dial through them.
func NewLimits(peers peerstore.Peerstore, self peer.ID) *Limits {
	l := &Limits{peers: peers, overtime: make(map[peer.ID][]*overtime)}
	_ = peers.Put(self, limitsKey, l) // a peerstore on disk refuses it; callers then keep their own timeouts
	return l
}

// limitsOf returns nil for a host that dials by libp2p's fixed timeouts.
func limitsOf(h host.Host) *Limits {
	v, _ := h.Peerstore().Get(h.ID(), limitsKey) // nil if there is none
	l, _ := v.(*Limits)
	return l
}

// grant begins an overtime, which lasts for d or until end is called.
func (l *Limits) grant(p peer.ID, a ma.Multiaddr, d time.Duration) (end func()) {
	o := &overtime{time.Now().Add(d), a}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.overtime[p] = append(l.overtime[p], o)
	return func() { l.revoke(p, func(other *overtime) bool { return other == o }) }
}

func (l *Limits) revoke(p peer.ID, matches func(*overtime) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.overtime[p] = slices.DeleteFunc(l.overtime[p], matches)
	if len(l.overtime[p]) == 0 {
		delete(l.overtime, p)
	}
}

// covers reports whether the dial of an address is in overtime. A nil address stands for any.
func (l *Limits) covers(p peer.ID, a ma.Multiaddr) bool {
	return l.hasOvertime(p, func(o *overtime) bool { return a == nil || o.addr == nil || o.addr.Equal(a) })
}

// hasOvertime reports whether a running overtime of the peer matches.
func (l *Limits) hasOvertime(p peer.ID, matches func(*overtime) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.overtime[p], func(o *overtime) bool { return matches(o) && time.Now().Before(o.until) })
}

// Dial runs the dial of one address, which may be silent for the given time. dial calls answered once, on its own
// goroutine, when the far end has responded. The time until then is the path's first round trip.
func (l *Limits) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID, silence time.Duration,
	dial func(ctx context.Context, answered func()) (transport.CapableConn, error)) (transport.CapableConn, error) {
	ctx, cancel := Overtime(ctx, silence, func() bool { return l.covers(p, a) })
	defer cancel()

	began, end := time.Now(), func() {}
	c, err := dial(ctx, func() { end = l.grant(p, a, handshakeTime+handshakeTrips*time.Since(began)) })
	end()

	if dialerr.Denied(err) && l.speaksFor(p, a) {
		l.revoke(p, func(o *overtime) bool { return o.addr == nil })
	}
	return c, netpath.Err(ctx, err)
}

// Yield waits while another address of the peer, on the same machine as a, is in the overtime of an answered dial.
func (l *Limits) Yield(ctx context.Context, a ma.Multiaddr, p peer.ID) {
	isBeside := func(o *overtime) bool { return o.addr != nil && o.addr[0].Equal(&a[0]) }
	for l.hasOvertime(p, isBeside) {
		if !backoff.Sleep(ctx, overtimeStep) {
			return
		}
	}
}

// Alive notes that a program, and not only its kernel, has answered a dial. An awaited peer then gets DialTimeMax, since
// a new handshake would be no faster on a congested line.
func (l *Limits) Alive(p peer.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, o := range l.overtime[p] {
		if o.addr == nil {
			o.until = time.Now().Add(DialTimeMax)
		}
	}
}

// speaksFor reports whether a refusal at an address shows that the peer is gone. Other machines use its private ones too.
func (l *Limits) speaksFor(p peer.ID, a ma.Multiaddr) bool {
	if manet.IsIPLoopback(a) {
		return false
	}
	return manet.IsPublicAddr(a) || !slices.ContainsFunc(l.peers.Addrs(p), manet.IsPublicAddr)
}

// Await lets all dials of a peer that a user waits for be silent for AwaitTime, until done is called or the network
// says that the peer is gone. It does nothing for a peer that seems BehindNAT.
func Await(h host.Host, p peer.AddrInfo) (done func()) {
	l := limitsOf(h)
	if l == nil || BehindNAT(h, p) {
		return func() {}
	}
	return l.grant(p.ID, nil, AwaitTime)
}

// BehindNAT reports whether a router explains a peer's silence better than a slow line: it has relays, or only private
// addresses of another subnet. Waiting would also delay its relays, which libp2p tries only once while a dial runs.
func BehindNAT(h host.Host, p peer.AddrInfo) bool {
	addrs := slices.Concat(p.Addrs, h.Peerstore().Addrs(p.ID))
	if slices.ContainsFunc(addrs, maddr.IsRelayed) {
		return true
	}

	own, _ := h.Network().InterfaceListenAddresses() // without them any subnet may be ours
	routable := func(a ma.Multiaddr) bool {
		beside := func(b ma.Multiaddr) bool { return subnetOf(a).Equal(subnetOf(b)) }
		return manet.IsPublicAddr(a) || len(own) == 0 || slices.ContainsFunc(own, beside)
	}
	return !slices.ContainsFunc(slices.DeleteFunc(addrs, manet.IsIPLoopback), routable)
}

// subnetOf returns the part of a private range that is probably routed as one. Homes take a /24 of 192.168, while
// companies and VPNs route all of another range.
func subnetOf(a ma.Multiaddr) net.IP {
	ip, _ := manet.ToIP(a) // nil for a name
	switch v4 := ip.To4(); {
	case v4 == nil:
		return ip.Mask(net.CIDRMask(48, 128))
	case v4[0] == 192:
		return v4.Mask(net.CIDRMask(24, 32))
	default:
		return v4.Mask(net.CIDRMask(8, 32))
	}
}

// Promising reports whether a peer is answering a handshake, or is awaited.
func Promising(h host.Host, p peer.ID) bool {
	l := limitsOf(h)
	return l != nil && l.covers(p, nil)
}

// Within is context.WithTimeout for a host's Connect. It lasts longer while the dial is Promising, and while the new
// connection is being identified. Pass errors through netpath.Err.
func Within(ctx context.Context, h host.Host, p peer.ID, limit time.Duration) (context.Context, context.CancelFunc) {
	var promised time.Time
	return Overtime(ctx, limit, func() bool {
		if Promising(h, p) || len(h.Network().ConnsToPeer(p)) > 0 {
			promised = time.Now()
		}
		return time.Since(promised) <= 3*overtimeStep // so that the addresses' own errors come first
	})
}

// Overtime returns a context that times out after limit, or later once goesOn is false, and at the latest after
// DialTimeMax more.
func Overtime(ctx context.Context, limit time.Duration, goesOn func() bool) (context.Context, context.CancelFunc) {
	return netpath.WithExtension(ctx, limit, limit+DialTimeMax, func() time.Duration {
		if goesOn() {
			return overtimeStep
		}
		return 0
	})
}
