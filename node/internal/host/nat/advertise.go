package nat

import (
	"net"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// neighboursMax is how many peers behind the same NAT are remembered.
const neighboursMax = 256

// Told returns those of a host's addresses that are advertised to all peers. Private ones are useless to strangers
// and reveal the local network's layout, so they are advertised only while the host has no other way to be reached.
func (r *Relays) Told(addrs []ma.Multiaddr) []ma.Multiaddr {
	r.mu.Lock()
	r.local = slices.DeleteFunc(ma.FilterAddrs(addrs, manet.IsPrivateAddr), maddr.IsRelayed)
	r.mu.Unlock()

	// A relay at a private address is one that the user has named.
	told := ma.FilterAddrs(addrs, func(a ma.Multiaddr) bool { return manet.IsPublicAddr(a) || maddr.IsRelayed(a) })
	if len(told) == len(addrs) || !slices.ContainsFunc(told, manet.IsPublicAddr) {
		return addrs
	}
	relayed := func(a ma.Multiaddr) bool { return maddr.IsRelayed(a) && manet.IsPublicAddr(a) }
	if r.Reachability() != network.ReachabilityPublic && !slices.ContainsFunc(addrs, relayed) && !r.own.public() {
		return addrs
	}
	return told
}

// neighbours lets peers behind the same NAT exchange their private addresses during a hole punch, because few
// routers support hairpinning. It implements holepunch.AddrFilter. libp2p tries several times, so the first
// exchange of addresses detects a neighbour and the second uses that.
type neighbours struct {
	local func() []ma.Multiaddr // Relays.Local

	mu    sync.Mutex
	own   []ma.Multiaddr
	known recent
}

func (n *neighbours) has(p peer.ID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.known.use(p)
}

// FilterLocal implements holepunch.AddrFilter.
func (n *neighbours) FilterLocal(p peer.ID, own []ma.Multiaddr) []ma.Multiaddr {
	n.mu.Lock()
	n.own = own
	near := n.known.use(p)
	n.mu.Unlock()
	if !near {
		return own
	}
	home := ma.FilterAddrs(n.local(), func(a ma.Multiaddr) bool { return !manet.IsIPLoopback(a) })
	return ma.Unique(slices.Concat(own, home))
}

// FilterRemote implements holepunch.AddrFilter.
func (n *neighbours) FilterRemote(p peer.ID, theirs []ma.Multiaddr) []ma.Multiaddr {
	n.mu.Lock()
	defer n.mu.Unlock()
	public := ma.FilterAddrs(theirs, manet.IsPublicAddr)
	if !shareIP(n.own, public) {
		return public
	}
	n.known.add(p, neighboursMax)
	return theirs
}

func shareIP(a, b []ma.Multiaddr) bool {
	return slices.ContainsFunc(a, func(a ma.Multiaddr) bool {
		own, err := manet.ToIP(a)
		return err == nil && slices.ContainsFunc(b, func(b ma.Multiaddr) bool {
			ip, err := manet.ToIP(b)
			return err == nil && ip.Equal(own)
		})
	})
}

// Local returns the host's private addresses, whether or not they are advertised.
func (r *Relays) Local() []ma.Multiaddr {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.local
}

// isPublic4 is maddr.IsPublicIP4 for a net.IP.
func isPublic4(ip net.IP) bool {
	a, err := manet.FromIP(ip)
	return err == nil && maddr.IsPublicIP4(a)
}
