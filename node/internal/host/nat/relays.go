package nat

import (
	"net"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/node/internal/host/nat/portmap"
)

// Relays is the NAT traversal of one host: its relay reservations, hole punches and port mappings.
// It is made before the host, given the host by Attach, and driven by Watch.
type Relays struct {
	own        *ifaces
	near       *neighbours
	wake       chan struct{}   // makes Watch look at the roster again
	ports      *portmap.Mapper // nil unless the host was made with PortMapper
	blackHoles []*swarm.BlackHoleSuccessCounter
	stated     []ma.Multiaddr  // see Announce
	hidden     addrfilter.List // see Hide

	// Set by Attach.
	host  Host
	punch *puncher

	mu       sync.Mutex
	local    []ma.Multiaddr // see Local
	verdict  network.Reachability
	named    recent // see Name
	roster   roster
	sources  []*source
	circuits []ma.Multiaddr // through the advertised relays
	refuted  []ma.Multiaddr // by AutoNAT
}

// NewRelays returns Relays that do nothing until Attach and Watch.
func NewRelays() *Relays {
	r := &Relays{own: &ifaces{list: net.InterfaceAddrs}, wake: make(chan struct{}, 1), roster: make(roster)}
	r.near = &neighbours{local: r.Local}
	return r
}

// Attach turns on relay reservations and hole punching for a host that is being made. The function public returns the
// host's public addresses, including those that only one peer has observed.
func (r *Relays) Attach(h Host, public func() []ma.Multiaddr) {
	r.host, r.punch = h, newPuncher(h, public, r.near, r.hidden)
}

// Announce notes the addresses at which the operator says that the host is reached. It comes before Watch.
func (r *Relays) Announce(addrs []ma.Multiaddr) { r.stated = addrs }

// Hide keeps addresses from all peers, also in hole punches. It comes before Attach.
func (r *Relays) Hide(addrs addrfilter.List) { r.hidden = addrs }

// State describes how other peers can reach a host.
type State struct {
	Used    bool // whether it uses relays at all
	Verdict network.Reachability
	Relays  []peer.ID         // the relays in its addresses, the best first
	Limited []peer.ID         // those of Relays that carry only enough for a hole punch
	Refused map[peer.ID]error // relays that answered the last request with ErrRefused or ErrFull
	// Provisional is set while Relays is likely to improve: a first request is under way, or a bootstrapper stands in.
	Provisional bool
	// Permanent is set while a port mapping has no lease; see NoLease.
	Permanent bool
}

// State returns the current state.
func (r *Relays) State() State {
	permanent := r.ports != nil && r.ports.Permanent()
	r.mu.Lock()
	defer r.mu.Unlock()
	s := State{Used: r.host != nil, Verdict: r.verdict, Permanent: permanent}
	for _, e := range r.roster.advertised() {
		s.Relays = append(s.Relays, e.ID)
		s.Provisional = s.Provisional || e.rank() == rankBootstrapper
		if e.limited {
			s.Limited = append(s.Limited, e.ID)
		}
	}
	for _, e := range r.roster {
		if e.phase == candidate && e.asking && e.err == nil {
			s.Provisional = true
		}
		if isRefusal(e.err) {
			if s.Refused == nil {
				s.Refused = make(map[peer.ID]error)
			}
			s.Refused[e.ID] = e.err
		}
	}
	return s
}

// Reachability is State().Verdict for callers on the path of every dial.
func (r *Relays) Reachability() network.Reachability {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.verdict
}

// Complete brings the addresses that libp2p has found up to date: it adds the current ones through relays,
// and the mapped ones that AutoNAT has not refuted. It omits the hidden ones.
func (r *Relays) Complete(found []ma.Multiaddr) []ma.Multiaddr {
	if r.host != nil {
		found = slices.DeleteFunc(slices.Clone(found), maddr.IsRelayed)
	}
	mapped, _ := r.Mapped()
	r.mu.Lock()
	defer r.mu.Unlock()
	mapped = slices.DeleteFunc(mapped, func(a ma.Multiaddr) bool { return ma.Contains(r.refuted, a) })
	return r.hidden.Omit(slices.Concat(found, r.circuits, mapped))
}

// SetPaused stops or resumes port mapping. After a pause the lost relays are due at once.
func (r *Relays) SetPaused(paused bool) {
	if r.ports != nil {
		r.ports.SetPaused(paused)
	}
	if !paused {
		r.update(func(list roster) { list.hurry(time.Now()) })
	}
}

// update changes the roster, and wakes Watch to act on it.
func (r *Relays) update(change func(roster)) {
	r.mu.Lock()
	change(r.roster)
	r.circuits = r.roster.circuits()
	r.mu.Unlock()
	notify.Send(r.wake)
}
