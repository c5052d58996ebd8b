package ticket

import (
	"cmp"
	"net"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-netroute"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// RelaysMax is how many relays a ticket names. The second is a fallback.
const RelaysMax = 2

// Preference is what an issuer knows of its addresses. The zero value knows nothing.
type Preference struct {
	Open    []ma.Multiaddr // addresses that accept connections from outside
	Relays  []peer.ID      // relays to name before others, the best first
	Default []net.IP       // the source addresses of the default routes
	Local   []net.IP       // see LocalIPs
}

// DefaultIPs reads from the routing table which addresses this machine uses on its default routes.
func DefaultIPs() (ips []net.IP) {
	routes, err := netroute.New()
	if err != nil {
		return nil // Choose then goes by the addresses alone
	}
	for _, remote := range []string{"203.0.113.1", "2001:db8::1"} { // reserved for documentation, so in no local subnet
		if _, _, source, err := routes.Route(net.ParseIP(remote)); err == nil {
			ips = append(ips, source)
		}
	}
	return ips
}

// rank orders the sorts of addresses, the best first for a receiver that may be anywhere.
type rank int

const (
	open         rank = iota
	relayed           // by IPv4 or a name
	defaultRoute      // on this machine's main network
	webSocket         // for receivers behind an HTTPS proxy
	relayed6
	unconfirmed  // public, but probably behind a NAT or firewall
	otherNetwork // on another network, such as a VPN
	bridge       // on a network whose gateway is this machine, as for containers
	loopback     // only if there is none of the above
	exotic       // likewise: WebTransport and WebRTC addresses are long, and lead to the same peer
	useless
)

// A slot is a class of similar addresses, of which a ticket needs only one or two.
type slot struct {
	rank      rank
	relay     peer.ID // empty for a direct address
	ip6, quic bool
}

// room is how many addresses fit a slot.
func (s slot) room() int {
	if s.relay == "" && (s.rank == open || s.rank == otherNetwork || s.rank == exotic) {
		return 2
	}
	return 1
}

// slotOf classifies an address. A relayed address is judged by its first hop, the relay's address.
func (p Preference) slotOf(a ma.Multiaddr) slot {
	hop, relay := splitRelay(a)
	if len(hop) == 0 {
		return slot{rank: useless}
	}

	last := hop[len(hop)-1].Code()
	s := slot{relay: relay, ip6: hop[0].Code() == ma.P_IP6 || hop[0].Code() == ma.P_DNS6, quic: last == ma.P_QUIC_V1}
	ip, _ := manet.ToIP(hop) // nil for a name

	// The first matching case wins, so the order of the cases is not that of the ranks.
	switch {
	case manet.IsIPUnspecified(hop) || manet.IsIP6LinkLocal(hop):
		s.rank = useless
	case isWebSocket(hop) && (relay != "" || !manet.IsPrivateAddr(hop)):
		s.rank, s.ip6 = webSocket, false // one is enough: a proxy picks the family
	case last != ma.P_TCP && !s.quic && last != ma.P_DNSADDR:
		s.rank = exotic
	case relay != "" && s.ip6:
		s.rank = relayed6
	case relay != "":
		s.rank = relayed
	case ip.IsLoopback():
		s.rank = loopback
	case slices.ContainsFunc(p.Open, a.Equal):
		s.rank = open
	case slices.ContainsFunc(p.Default, ip.Equal):
		s.rank = defaultRoute
	case !manet.IsPrivateAddr(hop):
		s.rank = unconfirmed
	case ip != nil && ip[len(ip)-1] == 1:
		s.rank = bridge
	default:
		s.rank = otherNetwork
	}
	return s
}

// splitRelay returns the address that is dialled first, and the relay that listens there, if any.
func splitRelay(a ma.Multiaddr) (hop ma.Multiaddr, relay peer.ID) {
	hop, circuit := ma.SplitFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT })
	if len(circuit) == 0 {
		return a, ""
	}
	hop, relay = peer.SplitAddr(hop)
	if relay == "" {
		return nil, ""
	}
	return hop, relay
}

// Choose selects the addresses that a host's tickets name, and returns copies of at most AddrsMax. A ticket must be
// short and work from many places, so it takes the best addresses of each slot.
func Choose(addrs []ma.Multiaddr, p Preference) (chosen []ma.Multiaddr) {
	// Sort the addresses, the best first.
	addrs = slices.Clone(addrs)
	slices.SortStableFunc(addrs, func(a, b ma.Multiaddr) int {
		return cmp.Or(cmp.Compare(p.slotOf(a).rank, p.slotOf(b).rank), cmp.Compare(distance(b), distance(a)),
			cmp.Compare(proxyFit(b), proxyFit(a)), cmp.Compare(p.localOrder(a), p.localOrder(b)))
	})

	// Take each address whose slot has room, unless it leads through a relay that was not picked.
	relays := p.bestRelays(addrs)
	taken := make(map[slot]int)
	for _, a := range addrs {
		s := p.slotOf(a)
		if s.rank == useless || len(chosen) == AddrsMax {
			break
		}

		// A loopback or exotic address is a last resort. A relayed one competes only with the addresses of its own
		// relay, so a relay that has only exotic transports is still named.
		spare := s.rank >= loopback && slices.ContainsFunc(chosen, func(c ma.Multiaddr) bool {
			other := p.slotOf(c)
			return other.rank < s.rank && (s.relay == "" || other.relay == s.relay)
		})
		if !spare && taken[s] < s.room() && (s.relay == "" || slices.Contains(relays, s.relay)) {
			taken[s]++
			chosen = append(chosen, slices.Clone(a))
		}
	}

	// Put the open addresses first, then those of each relay, then the rest. A relay's key is written only once if its
	// addresses are adjacent.
	group := func(a ma.Multiaddr) int {
		s := p.slotOf(a)
		if s.relay == "" && s.rank != open {
			return RelaysMax
		}
		return slices.Index(relays, s.relay)
	}
	slices.SortStableFunc(chosen, func(a, b ma.Multiaddr) int { return cmp.Compare(group(a), group(b)) })
	return chosen
}

// localOrder is smaller for an address that a neighbour more probably reaches, so that VPNs do not crowd out the Wi-Fi.
func (p Preference) localOrder(a ma.Multiaddr) int {
	ip, _ := manet.ToIP(a) // nil for a name
	if i := slices.IndexFunc(p.Local, ip.Equal); i >= 0 {
		return i
	}
	return len(p.Local)
}

// distance is larger for an address that is reached from further away.
func distance(a ma.Multiaddr) int {
	switch {
	case len(a) == 0 || manet.IsIPLoopback(a):
		return 0
	case manet.IsPrivateAddr(a):
		return 1
	}
	return 2
}

func isWebSocket(hop ma.Multiaddr) bool { return has(hop, ma.P_WS, ma.P_WSS) }

func has(a ma.Multiaddr, codes ...int) bool {
	return slices.ContainsFunc(a, func(c ma.Component) bool { return slices.Contains(codes, c.Code()) })
}

// proxyFit is larger for a WebSocket address that more proxies let through: port 443 counts most, then TLS, then a name.
func proxyFit(a ma.Multiaddr) (fit int) {
	port, _ := a.ValueForProtocol(ma.P_TCP)
	for _, good := range []bool{port == "443", has(a, ma.P_TLS, ma.P_WSS), has(a, ma.P_DNS, ma.P_DNS4, ma.P_DNS6)} {
		fit *= 2
		if good && isWebSocket(a) {
			fit++
		}
	}
	return fit
}

// bestRelays returns up to RelaysMax of the relays in sorted: the preferred ones first, then in the addresses' order.
func (p Preference) bestRelays(sorted []ma.Multiaddr) (best []peer.ID) {
	var all []peer.ID
	for _, a := range sorted {
		if _, relay := splitRelay(a); relay != "" {
			all = append(all, relay)
		}
	}
	for _, relay := range slices.Concat(p.Relays, all) {
		if len(best) < RelaysMax && slices.Contains(all, relay) && !slices.Contains(best, relay) {
			best = append(best, relay)
		}
	}
	return best
}
