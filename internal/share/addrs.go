package share

import (
	"cmp"
	"slices"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// ticketAddrsMax is how many addresses a ticket has: it is to be short.
	ticketAddrsMax = 6
	// ticketKindMax is how many of them are of one kind.
	ticketKindMax = 4
)

// The kinds of addresses, best first for a receiver that may be anywhere.
const (
	anywhere = iota
	byRelay
	nearby
	onMachine
	useless // in a ticket
)

func reachOf(a ma.Multiaddr) int {
	switch last := a[len(a)-1].Code(); {
	case manet.IsIPUnspecified(a) || manet.IsIP6LinkLocal(a):
		return useless
	case slices.ContainsFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT }):
		if manet.IsPublicAddr(a) {
			return byRelay
		}
		return nearby
	case last != ma.P_TCP && last != ma.P_QUIC_V1: // others are long, and lead to the same peer
		return useless
	case manet.IsIPLoopback(a):
		return onMachine
	case manet.IsPrivateAddr(a):
		return nearby
	}
	return anywhere
}

// BestAddrs are those of a node's addresses that a ticket names.
func BestAddrs(addrs []ma.Multiaddr) []ma.Multiaddr {
	addrs = slices.Clone(addrs)
	slices.SortStableFunc(addrs, func(a, b ma.Multiaddr) int { return cmp.Compare(reachOf(a), reachOf(b)) })
	var best []ma.Multiaddr
	kinds := make(map[int]int)
	for _, a := range addrs {
		k := reachOf(a)
		if k == useless || len(best) == ticketAddrsMax || kinds[k] == ticketKindMax || k == onMachine && len(best) > kinds[k] {
			continue
		}
		kinds[k]++
		best = append(best, a)
	}
	return best
}
