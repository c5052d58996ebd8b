package reach

import (
	"context"
	"iter"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/host/autorelay"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multihash"
)

const (
	// relaysWanted is with how many relays a peer keeps a place: one may go.
	relaysWanted = 2
	// searchDelay is how long a peer waits for relays among those whom it meets anyway, before it
	// looks for more.
	searchDelay = 10 * time.Second
	// searchPause is how long until it looks again. Each search costs a home's router some twenty
	// connections.
	searchPause = 30 * time.Minute
	// punchTime is how long two peers try to get through their routers, once. They try three times.
	punchTime = 5 * time.Second
)

// Key is what relays of a network are found by in its DHT.
func Key(network string) cid.Cid {
	hash, err := multihash.Sum([]byte("p2pnode relay "+network), multihash.SHA2_256, -1)
	if err != nil {
		panic(err) // SHA-256 is always there
	}
	return cid.NewCidV1(cid.Raw, hash)
}

// Search finds peers that say they are relays.
type Search func(context.Context) iter.Seq2[peer.AddrInfo, error]

// Relays finds relays for libp2p: among the peers that are met, as soon as they are, and by a
// search where they are not enough.
type Relays struct {
	ready  chan meeting  // holds it from Start on
	used   bool          // by a host, which has asked for Options
	asked  chan struct{} // closed with the first Find
	asking sync.Once
	own    *ifaces
	near   *neighbours

	mu    sync.Mutex
	local []ma.Multiaddr // see Local
	state State
	named []peer.ID // see Name; the oldest first
}

// State is what is known of how others reach a host.
type State struct {
	Used    bool // whether it uses relays at all
	Verdict network.Reachability
	Relays  []peer.ID // with which it has a place
}

// State returns what is known now.
func (r *Relays) State() State {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.state
	s.Used = r.used
	return s
}

type meeting struct {
	host   host.Host
	search Search
	enough func() bool // places with relays
}

// NewRelays returns Relays that find nobody until Start.
func NewRelays() *Relays {
	r := &Relays{ready: make(chan meeting, 1), asked: make(chan struct{}), own: &ifaces{list: net.InterfaceAddrs}}
	r.near = &neighbours{local: r.Local, known: make(map[peer.ID]struct{})}
	return r
}

// Start begins the search. The host has to listen by then: a relay that was dialled from a port
// where nobody listens knows no address of this peer, and no hole is ever punched.
func (r *Relays) Start(h host.Host, search Search) {
	r.ready <- meeting{h, search, func() bool { return len(r.State().Relays) >= relaysWanted }}
}

// Punching are the options by which libp2p punches holes.
func (r *Relays) Punching() []holepunch.Option {
	return []holepunch.Option{
		holepunch.WithAddrFilter(r.near),
		holepunch.DirectDialTimeout(punchTime),
	}
}

// Options are those that have libp2p use them.
func (r *Relays) Options() []autorelay.Option {
	r.used = true
	return []autorelay.Option{
		autorelay.WithMinCandidates(1), // the first is better than none
		autorelay.WithNumRelays(relaysWanted),
		autorelay.WithBackoff(time.Minute), // after a refusal
	}
}

// Find yields at most n relays, until ctx ends.
func (r *Relays) Find(ctx context.Context, n int) <-chan peer.AddrInfo {
	r.asking.Do(func() { close(r.asked) })
	found := make(chan peer.AddrInfo)
	go func() {
		defer close(found)
		select {
		case m := <-r.ready:
			r.ready <- m
			m.find(ctx, func(ai peer.AddrInfo) bool {
				select {
				case found <- ai:
					n--
				case <-ctx.Done():
				}
				return n > 0 && ctx.Err() == nil
			})
		case <-ctx.Done():
		}
	}()
	return found
}

// find yields relays until yield wants no more, or ctx ends.
func (m meeting) find(ctx context.Context, yield func(peer.AddrInfo) bool) {
	events, err := m.host.EventBus().Subscribe([]any{new(event.EvtPeerIdentificationCompleted), new(event.EvtPeerProtocolsUpdated)},
		eventbus.Name("reach relays"))
	if err != nil {
		return // the host is closed
	}
	defer events.Close()
	relays := func(p peer.ID, speaks []protocol.ID) bool {
		return !slices.Contains(speaks, proto.ProtoIDv2Hop) || yield(m.host.Peerstore().PeerInfo(p))
	}
	for _, p := range m.host.Network().Peers() {
		if speaks, err := m.host.Peerstore().GetProtocols(p); err == nil && !relays(p, speaks) {
			return
		}
	}
	due := time.NewTimer(searchDelay)
	defer due.Stop()
	// A search meets peers, whose events have to be taken meanwhile: until they are, the host waits.
	var searched <-chan peer.AddrInfo
	searching, stop := context.WithCancel(ctx)
	defer stop()
	for more := true; more; {
		select {
		case <-ctx.Done():
			return
		case <-due.C:
			if m.enough() {
				due.Reset(searchDelay)
				continue
			}
			searched = m.searchFor(searching)
		case ai, ok := <-searched:
			if !ok {
				searched = nil
				due.Reset(searchPause)
				continue
			}
			more = yield(ai)
		case e := <-events.Out():
			switch e := e.(type) {
			case event.EvtPeerIdentificationCompleted:
				more = relays(e.Peer, e.Protocols)
			case event.EvtPeerProtocolsUpdated:
				more = relays(e.Peer, e.Added)
			}
		}
	}
}

// searchFor yields what a search finds, and ends with it or ctx.
func (m meeting) searchFor(ctx context.Context) <-chan peer.AddrInfo {
	found := make(chan peer.AddrInfo)
	go func() {
		defer close(found)
		for ai, err := range m.search(ctx) {
			if err != nil {
				return
			}
			select {
			case found <- ai:
			case <-ctx.Done():
				return
			}
		}
	}()
	return found
}
