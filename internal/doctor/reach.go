package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/reach"
	"github.com/p2pnode/p2pnode/internal/route"
)

// widen is the remedy for a node that only its own network reaches.
const widen = "nothing for one local network; beyond it, share with --internet, --port-mapping or --via RELAY"

// checkReach reports from where this node's tickets work.
func (d *Doctor) checkReach(context.Context) Finding {
	if failed := d.Visits.Failed(); len(failed) > 0 {
		return Finding{State: Warning, Do: route.Advice, Peer: failed[len(failed)-1].String(),
			Found: fmt.Sprintf("peers that lately came through a public relay, and to which no hole could be punched: %d", len(failed))}
	}
	s := d.Relays.State()
	r := d.Routes.Judge(d.Routes.Addrs(true), false)
	f := Finding{State: OK}
	switch r.By {
	case route.ByPublicAddress:
		f.Found = "others connect to this node directly" + d.byTransports()
	case route.ByMappedPort:
		f.Found = "others connect to this node directly, at a port that the router has mapped"
	case route.ByRelay:
		f.Found = fmt.Sprintf("others reach this node by way of %d relays, and go on without them where the routers let them", len(s.Relays))
		if len(s.Relays) == 1 {
			f.Found = "others reach this node by way of a relay, and go on without it where the routers let them: if it ends, nobody gets here"
			f.Do = "nothing; a second relay in the network would make it safe"
		}
	case route.ByLimitedRelay:
		f.Found, f.Do = "most homes reach this node, by hole punching through public relays; peers behind a symmetric NAT do not", "nothing; for those, "+route.Advice
	case route.ByLoopback:
		f = Finding{State: Warning, Found: "this node has only loopback addresses, so its tickets work on this machine only", Do: "join a network, and check the setting listen"}
	default:
		f = Finding{State: Warning, Found: "this node has no public address, mapped port or relay, so its tickets work in this local network only", Do: widen}
		for _, relay := range slices.Sorted(maps.Keys(s.Refused)) {
			f.Found += fmt.Sprintf("; %s: %v", relay, s.Refused[relay])
			if errors.Is(s.Refused[relay], reach.ErrRefused) {
				f.Do = "ask the relay's operator to run p2pnode relay allow " + d.Host.ID().String()
			}
		}
	}
	if r.Missing != "" {
		f.Found += "; " + r.Missing
	}
	return f
}

// byTransports names the transports by which others have reached this node from outside, or have said
// that they can; nothing if nobody has.
func (d *Doctor) byTransports() string {
	var addrs []ma.Multiaddr
	if h, ok := d.Host.(interface {
		ConfirmedAddrs() (reachable, unreachable, unknown []ma.Multiaddr)
	}); ok {
		addrs, _, _ = h.ConfirmedAddrs()
	}
	for _, c := range d.Host.Network().Conns() {
		if c.Stat().Direction == network.DirInbound && d.Paths.Of(c) == reach.Direct && manet.IsPublicAddr(c.RemoteMultiaddr()) {
			addrs = append(addrs, c.LocalMultiaddr())
		}
	}
	var names []string
	for _, a := range addrs {
		names = append(names, transport(a))
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) == 0 {
		return ""
	}
	return ", by " + strings.Join(names, " and ")
}

// checkRelays tells how far the relays are with which this node has a place.
func (d *Doctor) checkRelays(ctx context.Context) Finding {
	relays := d.Relays.State().Relays
	if len(relays) == 0 {
		return Finding{State: OK, Found: "this node has a place with no relay"}
	}
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	trips := make([]time.Duration, len(relays))
	var pings sync.WaitGroup
	for i, p := range relays {
		pings.Go(func() { trips[i] = d.roundTrip(ctx, p) })
	}
	pings.Wait()
	f := Finding{State: OK}
	var told []string
	for i, p := range relays {
		if trips[i] == 0 {
			f.State, f.Do = Warning, "nothing for now: this node looks for another one when the connection ends"
			told = append(told, fmt.Sprintf("%s, which does not answer", p))
			continue
		}
		told = append(told, fmt.Sprintf("%s, %s away", p, trips[i].Round(100*time.Microsecond)))
	}
	f.Found = strings.Join(told, "; ")
	return f
}

// roundTrip measures that to a peer; 0 if it does not answer until ctx ends.
func (d *Doctor) roundTrip(ctx context.Context, p peer.ID) time.Duration {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r, ok := <-ping.Ping(ctx, d.Host, p); ok && r.Error == nil {
		return r.RTT
	}
	return 0
}
