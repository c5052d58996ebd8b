package dht

import (
	"container/list"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Identities are free, but addresses in many subnets are not. Against Sybils all over the key space
// the node therefore counts the DHT servers that it has met in each subnet, and gives a subnet about
// the influence of one peer: in its table (subnet_table.go) and in a second lookup (subnet_lookup.go). No peer is
// refused for its subnet, and the ordinary lookup always runs, so an office or a carrier's NAT loses
// nothing.

// serversMax is how many servers are counted: twice the table of a large network.
const serversMax = 512

// distinctMin is the number of subnets per server below which servers are concentrated. A new node
// has met too few Sybils to reach a lower one.
const distinctMin = 0.75

// nat64 is the prefix 64:ff9b::/96.
const nat64 = "\x00\x64\xff\x9b\x00\x00\x00\x00\x00\x00\x00\x00"

// subnet is a /16 of IPv4 or a /32 of IPv6, about what one provider is allotted. The zero value is
// that of a private address, which no stranger has: such peers are never grouped.
type subnet = netip.Prefix

// subnetOf returns the subnet of a connection's remote address. Addresses that peers claim prove
// nothing. Neither does a relay's, which anyone can borrow, so all indirect peers share one subnet.
func subnetOf(remote ma.Multiaddr) subnet {
	raw, err := manet.ToIP(remote)
	if err != nil || slices.ContainsFunc(remote, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT }) {
		return indirect()
	}
	if !manet.IsPublicAddr(remote) {
		return subnet{}
	}
	ip, _ := netip.AddrFromSlice(raw)          // ToIP returns 4 or 16 bytes
	if strings.HasPrefix(string(raw), nat64) { // all of IPv4, as seen through NAT64
		ip = netip.AddrFrom4([4]byte(raw[12:]))
	}
	if ip = ip.Unmap(); ip.Is4() {
		return netip.PrefixFrom(ip, 16).Masked()
	}
	return netip.PrefixFrom(ip, 32).Masked()
}

// indirect is the subnet of the peers behind relays and proxies.
func indirect() subnet { return netip.PrefixFrom(netip.IPv4Unspecified(), 0) }

// subnets counts the servers that the node has been connected to, by subnet.
type subnets struct {
	mu      sync.Mutex // guards the following
	order   list.List  // of server, the one met last at the back
	servers map[peer.ID]*list.Element
	count   map[subnet]int
	since   time.Time // when they were first concentrated
}

type server struct {
	id     peer.ID
	subnet subnet
}

// note counts a server at the remote address of a connection. Beyond serversMax it forgets the one
// met longest ago that is not in the table.
func (s *subnets) note(p peer.ID, remote ma.Multiaddr, inTable func(peer.ID) bool) {
	at := subnetOf(remote)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.servers == nil {
		s.servers, s.count = make(map[peer.ID]*list.Element), make(map[subnet]int)
	}
	if e := s.servers[p]; e != nil {
		if at == indirect() { // says less than what is known
			at = e.Value.(server).subnet
		}
		s.forget(e)
	}
	s.servers[p] = s.order.PushBack(server{p, at})
	s.count[at]++
	for e := s.order.Front(); e != nil && len(s.servers) > serversMax; {
		next := e.Next()
		if !inTable(e.Value.(server).id) {
			s.forget(e)
		}
		e = next
	}
	if s.since.IsZero() && s.lopsided() {
		s.since = time.Now()
	}
}

func (s *subnets) forget(e *list.Element) {
	old := s.order.Remove(e).(server)
	delete(s.servers, old.id)
	if s.count[old.subnet]--; s.count[old.subnet] == 0 {
		delete(s.count, old.subnet)
	}
}

// of returns a peer's subnet and the number of servers in it. That is 1 for a peer at a private
// address, and for one that has not been met.
func (s *subnets) of(p peer.ID) (at subnet, servers int, met bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.servers[p]
	if e == nil {
		return subnet{}, 1, false
	}
	if at = e.Value.(server).subnet; !at.IsValid() {
		return at, 1, true
	}
	return at, s.count[at], true
}

// mostAt returns the largest number of servers in the subnet of one of some addresses, at least 1.
func (s *subnets) mostAt(addrs []ma.Multiaddr) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	most := 1
	for _, a := range addrs {
		if at := subnetOf(a); at.IsValid() && at != indirect() {
			most = max(most, s.count[at])
		}
	}
	return most
}

// concentrated reports whether so many servers share subnets that an ordinary lookup may meet
// only one operator's.
func (s *subnets) concentrated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lopsided()
}

// concentratedSince returns when that was first so.
func (s *subnets) concentratedSince() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.since
}

// lopsided is concentrated under the lock. If all servers fit into one answer, or share one
// subnet, a second lookup would find no other.
func (s *subnets) lopsided() bool {
	operators := len(s.count) + max(0, s.count[subnet{}]-1)
	return len(s.servers) > replicas && operators > 1 && float64(operators) < distinctMin*float64(len(s.servers))
}
