// Package conntrim keeps a host behind NAT from filling the connection table of a home router, and the DHT's
// table from defeating an operator's watermark.
package conntrim

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// spareMax is how many unused connections may stay open through a home router. The router also remembers up to
	// twenty that paced dials have displaced, and a user's lookup adds about thirty. The total must stay below a
	// hundred.
	spareMax = 40
	// passingMax is the limit that includes connections which are in use or have exchanged blocks.
	passingMax = 64
	// tableTag is kad-dht's tag on the peers in its routing table. It protects up to 40 of them, and gives the others
	// tableValue. A peer needs no connection to stay in the table.
	tableTag   = "kbucket"
	tableValue = 5
	// passingTime is how long a new connection is left alone, so that it can prove useful.
	passingTime = 10 * time.Second
	// recentTime is for how long an open stream shows that its connection is in use.
	recentTime = 30 * time.Second
	spareEvery = 5 * time.Second
)

// Run closes the least useful connections when too many pass through the host's NAT router, until ctx ends. A publicly
// reachable host may have as many as its connection manager allows.
func Run(ctx context.Context, h host.Host, reachability func() network.Reachability) {
	for range notify.Each(ctx, time.Tick(spareEvery)) {
		// Few connections are the usual case; ranking them is most of what an idle node would do.
		if len(h.Network().Conns()) > spareMax && BehindNAT(h, reachability()) {
			for _, c := range tooMany(h) {
				go c.Close() // which waits for the other side
			}
		}
	}
}

// BehindNAT reports whether a host reaches the internet through a router whose connection table could fill up.
func BehindNAT(h host.Host, r network.Reachability) bool {
	switch r {
	case network.ReachabilityPublic:
		return false
	case network.ReachabilityUnknown: // it stays unknown on a host that uses no relays
		if own, err := h.Network().InterfaceListenAddresses(); err == nil && slices.ContainsFunc(own, maddr.IsPublicIP4) {
			return false
		}
	}
	return slices.ContainsFunc(h.Network().Conns(), passesRouter)
}

// passesRouter reports whether a home's router may keep state for a connection. A host with a public
// IPv4 address has no such router; one with a public IPv6 address may have.
func passesRouter(c network.Conn) bool {
	if ip, err := manet.ToIP(c.LocalMultiaddr()); err == nil && ip.To4() != nil && manet.IsPublicAddr(c.LocalMultiaddr()) {
		return false
	}
	return manet.IsPublicAddr(c.RemoteMultiaddr()) && !maddr.IsRelayed(c.RemoteMultiaddr())
}

func isRecent(s network.Stream) bool { return time.Since(s.Stat().Opened) < recentTime }

// tooMany returns the connections to close, so that those through the router meet spareMax and passingMax. Protected
// and new connections count towards the limits, but are never chosen.
func tooMany(h host.Host) []network.Conn {
	// Count the connections through the router, and divide the candidates into spare and useful ones.
	all := h.Network().Conns()
	var spare, useful []network.Conn
	value := make(map[network.Conn]int, len(all))
	n := 0
	for _, c := range all {
		if !passesRouter(c) {
			continue
		}
		n++

		// The DHT's protection is lifted first. Unprotect reports whether another one remains.
		if protected := h.ConnManager().Unprotect(c.RemotePeer(), tableTag); protected || time.Since(c.Stat().Opened) <= passingTime {
			continue
		}

		if info := h.ConnManager().GetTagInfo(c.RemotePeer()); info != nil {
			value[c] = info.Value
		}
		if value[c] > tableValue || slices.ContainsFunc(c.GetStreams(), isRecent) {
			useful = append(useful, c)
		} else {
			spare = append(spare, c)
		}
		value[c] += len(c.GetStreams()) << 16 // open streams outweigh the tags' value
	}

	// Spare connections go first, down to spareMax. Useful ones go only if more than passingMax would remain.
	least := func(list []network.Conn, count int) []network.Conn {
		slices.SortStableFunc(list, func(a, b network.Conn) int { return cmp.Compare(value[a], value[b]) })
		return list[:min(len(list), max(0, count))]
	}
	spare = least(spare, n-spareMax)
	return append(spare, least(useful, n-len(spare)-passingMax)...)
}
