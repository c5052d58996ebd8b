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

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/host/ticketaddr"
)

// route returns the widest route to this node.
func (d *Doctor) route() ticketaddr.Route { return d.Routes.Judge(d.Routes.Addrs(true), false) }

// dialable reports whether peers on the internet can dial a node without a relay.
func dialable(r ticketaddr.Route) bool {
	return r.By == ticket.ByPublicAddress || r.By == ticket.ByMappedPort
}

// checkReach reports from where this node's tickets work.
func (d *Doctor) checkReach(context.Context) Finding {
	if failed := d.Visits.Failed(); len(failed) > 0 {
		f := warning("hole punching failed with "+count(len(failed), "peer")+" that recently connected through a limited relay, which carries no content", ticketaddr.Advice)
		f.Peer = failed[len(failed)-1].String()
		return f
	}
	return d.rateRoute(d.route(), d.Relays.State())
}

// rateRoute is OK only if every peer can reach the node, and no port mapping that was asked for is missing.
func (d *Doctor) rateRoute(r ticketaddr.Route, s nat.State) Finding {
	missing := ""
	if r.Missing != "" {
		missing = "; " + r.Missing
	}
	switch r.By {
	case ticket.ByPublicAddress:
		return ok("peers can dial this node directly" + d.byTransports())
	case ticket.ByMappedPort:
		if s.Permanent {
			return warning("peers can dial this node directly"+missing, "after a crash, run p2pnode daemon --port-mapping again, or delete the entries named \"p2pnode\" on the router")
		}
		return ok("peers can dial this node directly, through a port mapping on the router")
	case ticket.ByRelay:
		found := "peers reach this node through " + count(len(s.Relays), "relay") + ", and then directly if hole punching succeeds"
		if missing != "" {
			return warning(found+missing, "enable UPnP or NAT-PMP on the router, or run p2pnode config set port_mapping false and restart the daemon")
		}
		return ok(found)
	case ticket.ByLimitedRelay:
		return warning("peers reach this node only by hole punching through limited relays, which fails behind a symmetric NAT"+missing, ticketaddr.Advice)
	case ticket.ByOpenIPv6:
		return warning("peers outside the local network reach this node only if they have IPv6"+missing, d.widen(r, s))
	case ticket.ByLoopback:
		return warning("the node has only loopback addresses, so its tickets work on this machine only"+missing, d.widen(r, s))
	}
	return warning("no public address, port mapping or public relay, so this node's tickets work in the local network only"+missing, d.widen(r, s))
}

// widen is the remedy for a node that only its own machine or local network can reach.
func (d *Doctor) widen(r ticketaddr.Route, s nat.State) string {
	switch {
	case r.By == ticket.ByLoopback:
		return "connect this machine to a network; if it is connected, " + d.listenOn(p2phost.DefaultPort)
	case !s.Used:
		return "to be reachable from other networks, run p2pnode config set nat_traversal true and restart the daemon"
	case d.Private:
		return "to be reachable from other networks, use p2pnode share --port-mapping PATH or p2pnode share --via RELAY PATH"
	}
	return "to be reachable from other networks, use p2pnode share --internet PATH; --port-mapping and --via RELAY are alternatives"
}

// noRelay rates the lack of a relay reservation, which only a node with a public address or port can afford.
func (d *Doctor) noRelay(r ticketaddr.Route, s nat.State) Finding {
	if dialable(r) {
		return ok("no relay reservation is needed")
	}
	found, do := "no relay reservation: if this node is behind NAT, peers outside cannot reach it", d.widen(r, s)
	for _, relay := range slices.Sorted(maps.Keys(s.Refused)) {
		found += fmt.Sprintf("; %s: %v", relay, s.Refused[relay])
		if errors.Is(s.Refused[relay], nat.ErrRefused) {
			do = "ask the relay's operator to run p2pnode relay allow " + d.Host.ID().String()
		}
	}
	return warning(found, do)
}

// byTransports names the transports on which inbound connections or AutoNAT have confirmed this node's
// reachability, if any.
func (d *Doctor) byTransports() string {
	var addrs []ma.Multiaddr
	if h, ok := d.Host.(interface {
		ConfirmedAddrs() (reachable, unreachable, unknown []ma.Multiaddr)
	}); ok {
		addrs, _, _ = h.ConfirmedAddrs()
	}
	for _, c := range d.Host.Network().Conns() {
		if multipath.Inbound(c) && d.Paths.Of(c) == nat.Direct && manet.IsPublicAddr(c.RemoteMultiaddr()) {
			addrs = append(addrs, c.LocalMultiaddr())
		}
	}
	var names []string
	for _, a := range addrs {
		names = append(names, transport(a))
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) == 0 {
		return ""
	}
	return ", over " + strings.Join(names, " and ")
}

// checkRelays lists the relay reservations, with the round-trip time to each relay.
func (d *Doctor) checkRelays(ctx context.Context) Finding {
	s := d.Relays.State()
	relays := s.Relays
	if len(relays) == 0 {
		return d.noRelay(d.route(), s)
	}
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	trips := make([]time.Duration, len(relays))
	var pings sync.WaitGroup
	for i, p := range relays {
		pings.Go(func() { trips[i] = d.roundTrip(ctx, p) })
	}
	pings.Wait()
	var list []string
	for i, p := range relays {
		answer := "no reply"
		if trips[i] > 0 {
			answer = "round trip " + trips[i].Round(100*time.Microsecond).String()
		}
		list = append(list, fmt.Sprintf("%s (%s)", p, answer))
	}
	found := count(len(relays), "relay reservation") + ": " + strings.Join(list, ", ")
	if slices.Contains(trips, 0) {
		return warning(found, "the node replaces a dead relay by itself; run p2pnode doctor again in a minute")
	}
	return ok(found)
}

// roundTrip pings a peer. It returns 0 if there is no reply before ctx ends.
func (d *Doctor) roundTrip(ctx context.Context, p peer.ID) time.Duration {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r, ok := <-ping.Ping(ctx, d.Host, p); ok && r.Error == nil {
		return r.RTT
	}
	return 0
}
