package dht

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// dialGap separates two paced dials. That allows nine a minute, or 18 entries in the router's connection table
	// if each dial tries two addresses.
	dialGap = 7 * time.Second
	// dialSlow is the duration after which a dial is assumed to have tried all addresses of a peer.
	dialSlow = 2 * time.Second
	// With burstPeers connected, paced dials pause for restTime, until the surplus connections are closed and the
	// router has forgotten them. They pause at most once in restEvery, so that a busy node still gets its
	// maintenance done.
	burstPeers = 70
	restTime   = 150 * time.Second
	restEvery  = 4 * restTime
	// pacedTimeMax replaces the time limit of a lookup or a message whose dials wait for their turn.
	pacedTimeMax = time.Hour
	// resultTime is how long the addresses of a lookup's result are kept for sending records.
	resultTime = 6 * time.Hour
)

type unhurriedKey struct{}

// Unhurried returns a context for background lookups. While Options.BehindRouter is true, they
// share nine dials a minute with the DHT's maintenance, and may take minutes.
func Unhurried(ctx context.Context) context.Context {
	return context.WithValue(ctx, unhurriedKey{}, true)
}

// Pace returns Unhurried(ctx), and reports whether dials are currently rate-limited.
func (d *DHT) Pace(ctx context.Context) (context.Context, bool) {
	return Unhurried(ctx), d.o.BehindRouter()
}

// Connect connects to a peer. Under an Unhurried context the dial waits for its turn.
func (d *DHT) Connect(ctx context.Context, p peer.AddrInfo) error { return d.pacer.Connect(ctx, p) }

// pacer is a host on which work with an Unhurried context dials one peer at a time, with gaps. Waiting causes no
// failure: a dial's timeout begins with its turn, and the peer's addresses are kept until then.
type pacer struct {
	host.Host
	behindRouter func() bool

	turn chan struct{} // holds a token while a dial runs or is next; guards next
	next time.Time

	mu      sync.Mutex // guards the following
	burst   time.Time  // when the last rest began
	results map[peer.ID]knownPeer
}

func newPacer(h host.Host, behindRouter func() bool) *pacer {
	return &pacer{Host: h, behindRouter: behindRouter, turn: make(chan struct{}, 1), results: make(map[peer.ID]knownPeer)}
}

// paces reports whether dials under ctx wait for their turn.
func (h *pacer) paces(ctx context.Context) bool {
	return ctx.Value(unhurriedKey{}) != nil && h.behindRouter()
}

// within is context.WithTimeout, except that a slow line gets more, and paced work pacedTimeMax.
func (h *pacer) within(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if h.paces(ctx) {
		return context.WithTimeout(ctx, pacedTimeMax)
	}
	return h.withTimeout(ctx, limit)
}

// withTimeout is context.WithTimeout, stretched to this node's line.
func (h *pacer) withTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, netpath.Stretch(h, limit))
}

// Connect implements host.Host.
func (h *pacer) Connect(ctx context.Context, p peer.AddrInfo) error {
	if err := h.dialInTurn(ctx, p); err != nil {
		return err
	}
	return h.Host.Connect(network.WithDialPeerTimeout(ctx, netpath.Stretch(h, dialTimeout)), p)
}

// dialInTurn connects to a peer if the dial must be paced, and otherwise leaves the dial to the caller.
func (h *pacer) dialInTurn(ctx context.Context, p peer.AddrInfo) error {
	h.noteBurst()
	if h.connected(p.ID) || !h.paces(ctx) {
		return nil
	}
	p.Addrs = ma.Unique(slices.Concat(p.Addrs, h.addrs(p.ID)))
	public := len(ma.FilterAddrs(maddr.WithoutTwins(p.Addrs), manet.IsPublicAddr))
	if public == 0 { // private addresses do not pass the router
		return nil
	}

	// Wait for the turn, then for the gap after the previous dial, and then for the end of a rest.
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if h.connected(p.ID) { // another dial has connected meanwhile
		return nil
	}
	backoff.Sleep(ctx, time.Until(h.next))
	if !backoff.Sleep(ctx, time.Until(h.restEnd())) {
		return ctx.Err()
	}

	// A failed or slow dial has probably tried every address. Each takes an entry in the router's table, so the gap
	// grows with their number.
	dial, cancel := h.withTimeout(ctx, dialTimeout)
	defer cancel()
	began, gap := time.Now(), dialGap
	err := h.Host.Connect(dial, p)
	if err != nil || time.Since(began) >= dialSlow {
		gap = max(gap, dialGap/2*time.Duration(min(public, snapshotAddrsMax)))
	}
	h.next = began.Add(gap)
	return err
}

// noteBurst begins a rest if many peers are connected.
func (h *pacer) noteBurst() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.burst) >= restEvery && len(h.Network().Peers()) >= burstPeers {
		h.burst = time.Now()
	}
}

func (h *pacer) restEnd() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.burst.Add(restTime)
}

func (h *pacer) connected(p peer.ID) bool { return h.Network().Connectedness(p) == network.Connected }

// rememberAddrs keeps the addresses of peers that will be sent records, if ctx is paced. Several lookups may come
// first, and paced ones outlast the addresses in libp2p's peerstore.
func (h *pacer) rememberAddrs(ctx context.Context, peers []peer.ID) {
	if !h.paces(ctx) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.results, func(_ peer.ID, p knownPeer) bool { return time.Since(p.Seen) > resultTime })
	for _, p := range peers {
		if info := h.Peerstore().PeerInfo(p); len(info.Addrs) > 0 {
			h.results[p] = knownPeer{info, time.Now()}
		}
	}
}

// addrs returns a peer's addresses, and restores the remembered ones to the peerstore if it has none.
func (h *pacer) addrs(p peer.ID) []ma.Multiaddr {
	if addrs := h.Peerstore().Addrs(p); len(addrs) > 0 {
		return addrs
	}
	h.mu.Lock()
	addrs := h.results[p].Addrs
	h.mu.Unlock()
	h.Peerstore().AddAddrs(p, addrs, peerstore.TempAddrTTL)
	return addrs
}
