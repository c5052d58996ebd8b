package reach

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// passingMax is how many connections go on passing a home's router. A lookup brings some thirty more for a
	// moment, and all are to be less than a hundred.
	passingMax = 64
	// passingTime is how long one may pass at least: time enough to find out what it is good for.
	passingTime = 10 * time.Second
	spareEvery  = 5 * time.Second
)

// SpareRouter closes the connections of least use when many pass the router before a host, until ctx ends. A host
// that others can dial may have as many as its connection manager allows.
func (r *Relays) SpareRouter(ctx context.Context, h host.Host) {
	tick := time.NewTicker(spareEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if r.State().Verdict != network.ReachabilityPublic {
			for _, c := range tooMany(h) {
				go c.Close() // which waits for the other side
			}
		}
	}
}

// passesRouter reports whether a home's router may keep state for a connection. A host with a public
// IPv4 address has no such router; one with a public IPv6 address may have.
func passesRouter(c network.Conn) bool {
	if ip, err := manet.ToIP(c.LocalMultiaddr()); err == nil && ip.To4() != nil && manet.IsPublicAddr(c.LocalMultiaddr()) {
		return false
	}
	return manet.IsPublicAddr(c.RemoteMultiaddr()) && !isRelayed(c)
}

// tooMany are the connections by the internet beyond passingMax, of those that nobody protects.
func tooMany(h host.Host) []network.Conn {
	all := h.Network().Conns()
	if len(all) <= passingMax { // the usual case; ranking them is most of what an idle node would do
		return nil
	}
	var list []network.Conn
	n := 0
	for _, c := range all {
		if !passesRouter(c) {
			continue
		}
		n++
		if !h.ConnManager().IsProtected(c.RemotePeer(), "") && time.Since(c.Stat().Opened) > passingTime {
			list = append(list, c)
		}
	}
	value := make(map[network.Conn]int, len(list)) // in use comes before known to be good
	for _, c := range list {
		value[c] = len(c.GetStreams()) << 16
		if info := h.ConnManager().GetTagInfo(c.RemotePeer()); info != nil {
			value[c] += info.Value
		}
	}
	slices.SortStableFunc(list, func(a, b network.Conn) int { return cmp.Compare(value[a], value[b]) })
	return list[:min(len(list), max(0, n-passingMax))]
}
