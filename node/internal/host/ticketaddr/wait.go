package ticketaddr

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

const (
	// waitMax is how long a ticket waits for its addresses: enough to join the internet and find a relay in the DHT.
	waitMax = 15 * time.Second
	// nearWait is how long peers on a private network get to connect, and to grant a reservation.
	nearWait = 4 * time.Second
	// secondWait is how long a ticket that has one relay waits for a second, or for better ones.
	secondWait = 2 * time.Second
	// retryPause is how long after a failure a route is not waited for, so that one command with many paths waits once.
	retryPause = 5 * time.Second
	poll       = 25 * time.Millisecond
)

// Await returns the addresses for a ticket as soon as no pending one would extend its reach, after waitMax at the
// latest, or when ctx ends.
func (p *Planner) Await(ctx context.Context, internet bool) []ma.Multiaddr {
	start := time.Now()
	p.mu.Lock()
	limit, askedLately, gaveUp := waitMax-p.spent, start.Sub(p.asked) < retryPause, start.Sub(p.gaveUp) < retryPause
	p.spent = 0
	p.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if mapped, on := p.o.Relays.Mapped(); on && len(mapped) == 0 && !askedLately {
		p.mapPorts(ctx)
	}
	online := len(p.o.DefaultIPs()) > 0
	search := internet && online && !gaveUp
	waited := p.while(ctx, func() bool { return p.lacksRoute(internet) && (search || p.expectsRelay(online)) })
	if internet && p.lacksRoute(internet) {
		p.mu.Lock()
		p.gaveUp = time.Now()
		p.mu.Unlock()
	}
	if waited || time.Since(p.began) < nearWait {
		ctx, cancel := context.WithTimeout(ctx, secondWait)
		defer cancel()
		p.while(ctx, func() bool { return p.expectsSecond(internet) })
	}
	return p.Addrs(internet)
}

// while returns when pending is false or ctx ends, and reports whether it had to wait. It polls because the answer
// depends on connections, identify results and addresses, which share no event.
func (p *Planner) while(ctx context.Context, pending func() bool) (waited bool) {
	for ; ctx.Err() == nil && pending(); waited = true {
		backoff.Sleep(ctx, poll)
	}
	return waited
}

// lacksRoute reports whether the host could use a relay, and has neither one nor an open address.
func (p *Planner) lacksRoute(internet bool) bool {
	addrs := p.o.Addrs(internet)
	r := p.facts().judge(addrs)
	if !p.o.Relays.State().Used || r.Works == ticket.Anywhere || r.Works == ticket.MostHomes {
		return false
	}
	return internet || len(ticket.RelaysOf(addrs)) == 0 // a relay on a private network is all that such a network has
}

// expectsRelay reports whether the host is still joining its network, or has just met a relay.
func (p *Planner) expectsRelay(online bool) bool {
	age := time.Since(p.began)
	if p.o.Public && online && len(p.o.Bootstrap) == 0 && age < waitMax {
		return true
	}
	for _, b := range p.o.Bootstrap {
		if online && slices.ContainsFunc(b.Addrs, manet.IsPublicAddr) && age < waitMax {
			return true // it is a relay, or its DHT may name one
		}
	}
	if len(p.o.Bootstrap) > 0 && age < nearWait && !slices.ContainsFunc(p.o.Bootstrap, p.identified) {
		return true
	}
	return len(p.newRelays()) > 0
}

func (p *Planner) identified(b peer.AddrInfo) bool {
	speaks, err := p.o.Host.Peerstore().GetProtocols(b.ID)
	return err == nil && len(speaks) > 0
}

// newRelays are the connected relays that may not have answered a request for a reservation yet.
func (p *Planner) newRelays() (relays []peer.ID) {
	for _, c := range p.o.Host.Network().Conns() {
		maxAge := nearWait
		if manet.IsPublicAddr(c.RemoteMultiaddr()) {
			maxAge = waitMax
		}
		hop, _ := p.o.Host.Peerstore().FirstSupportedProtocol(c.RemotePeer(), proto.ProtoIDv2Hop) // "" after an error
		if hop != "" && time.Since(c.Stat().Opened) < maxAge {
			relays = append(relays, c.RemotePeer())
		}
	}
	return relays
}

// expectsSecond reports whether the ticket depends on relays, and a second or a better one is likely.
func (p *Planner) expectsSecond(internet bool) bool {
	addrs := p.o.Addrs(internet)
	relays, by := ticket.RelaysOf(addrs), p.facts().judge(addrs).By
	switch {
	case len(relays) == 0 || by == ticket.ByMappedPort || by == ticket.ByPublicAddress:
		return false
	case p.o.Relays.State().Provisional:
		return true
	case len(relays) > 1:
		return false
	}
	return by == ticket.ByLimitedRelay || len(p.o.Bootstrap) > 1 || slices.ContainsFunc(p.newRelays(), func(r peer.ID) bool { return r != relays[0].ID })
}
