package doctor

import (
	"context"
	"fmt"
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
)

// checkReach tells how others get to this node.
func (d *Doctor) checkReach(context.Context) Finding {
	s := d.Relays.State()
	switch {
	case !s.Used:
		return Finding{State: OK, Found: "others reach this node by its own addresses alone" + d.byTransports()}
	case s.Verdict == network.ReachabilityPublic:
		return Finding{State: OK, Found: "others connect to this node directly" + d.byTransports()}
	case len(s.Relays) == 1:
		return Finding{State: OK, Found: "others reach this node by way of a relay, and go on without it where the routers let them: if it ends, nobody gets here",
			Do: "nothing; a second relay in the network would make it safe"}
	case len(s.Relays) > 1:
		return Finding{State: OK, Found: fmt.Sprintf("others reach this node by way of %d relays, and go on without them where the routers let them", len(s.Relays))}
	}
	return Finding{State: OK, Found: "no relay was met: if there is a router before this node, nobody behind another gets here", Do: "nothing on one local network; in a wider one a machine with a public address should run p2pnode daemon --relay"}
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
