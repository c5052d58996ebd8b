package nat

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// ifaceTime is how long the machine's addresses are cached. It is short, because neighbours on a new Wi-Fi cannot
// be dialled until it has passed.
const ifaceTime = time.Second

// ifaces caches the subnets of this machine's interfaces.
type ifaces struct {
	list func() ([]net.Addr, error)

	mu    sync.Mutex
	asked time.Time
	nets  []*net.IPNet
	err   error
}

// have reports whether an address of this machine matches, or the addresses cannot be listed.
func (i *ifaces) have(match func(*net.IPNet) bool) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if now := time.Now(); i.asked.IsZero() || now.Sub(i.asked) > ifaceTime {
		var addrs []net.Addr
		i.asked, i.nets = now, nil
		addrs, i.err = i.list()
		for _, a := range addrs {
			if ip, ok := a.(*net.IPNet); ok {
				i.nets = append(i.nets, ip)
			}
		}
	}
	return i.err != nil || slices.ContainsFunc(i.nets, match)
}

func (i *ifaces) private() bool { return i.have(func(n *net.IPNet) bool { return n.IP.IsPrivate() }) }
func (i *ifaces) public() bool  { return i.have(func(n *net.IPNet) bool { return isPublic4(n.IP) }) }

// foreign reports whether an address is private and on none of this machine's subnets.
func (i *ifaces) foreign(a ma.Multiaddr) bool {
	ip, err := manet.ToIP(a)
	if err != nil || !manet.IsPrivateAddr(a) || ip.IsLoopback() {
		return false
	}
	return !i.have(func(n *net.IPNet) bool { return n.Contains(ip) })
}

// dialGater keeps a node on the internet from dialling foreign private addresses. Strangers advertise those of
// their homes, and hosting providers take such dials for port scans.
type dialGater struct {
	connmgr.ConnectionGater
	relays *Relays
	routed atomic.Bool // a peer has connected at such an address: the network spans private subnets
}

// Gater returns a gater that adds one rule to next: it refuses dials to private addresses outside this
// machine's subnets.
func (r *Relays) Gater(next connmgr.ConnectionGater) connmgr.ConnectionGater {
	return &dialGater{ConnectionGater: next, relays: r}
}

// namedMax is how many peers Name remembers.
const namedMax = 1024

// Name allows dials to all addresses of a peer that the user has named.
func (r *Relays) Name(p peer.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.named.add(p, namedMax)
}

// trusts reports whether the foreign private addresses of a peer are worth a dial.
func (r *Relays) trusts(p peer.ID) bool {
	r.mu.Lock()
	named, verdict := r.named.use(p), r.verdict
	r.mu.Unlock()
	onlyLAN := verdict == network.ReachabilityUnknown && r.own.private() && !r.own.public()
	return named || onlyLAN || r.near.has(p)
}

// InterceptAddrDial implements connmgr.ConnectionGater.
func (d *dialGater) InterceptAddrDial(p peer.ID, a ma.Multiaddr) bool {
	if d.relays.own.foreign(a) && !d.routed.Load() && !d.relays.trusts(p) {
		return false
	}
	d.relays.resetBlackHoles()

	// The dial would wait in vain on a dead connection to its relay. Those that hold a reservation are probed anyway.
	if h, relay := d.relays.host, maddr.RelayID(a); h != nil && relay != "" && !h.ConnManager().IsProtected(relay, reservationTag) {
		liveness.Expect(h, relay)
	}
	return d.ConnectionGater.InterceptAddrDial(p, a)
}

// InterceptSecured implements connmgr.ConnectionGater.
func (d *dialGater) InterceptSecured(dir network.Direction, p peer.ID, c network.ConnMultiaddrs) bool {
	allowed := d.ConnectionGater.InterceptSecured(dir, p, c)
	if allowed && d.relays.own.foreign(c.RemoteMultiaddr()) {
		d.routed.Store(true)
	}
	return allowed
}

// BothWays adds to a peer's addresses the same port by QUIC if all are TCP, and by TCP if all are QUIC. Two peers
// behind NAT can punch a hole only by a transport that both have used with their relay, so a peer that knows only
// one would often fail. Some networks also block outbound UDP.
func BothWays(addrs []ma.Multiaddr) []ma.Multiaddr {
	both := slices.Clone(addrs)
	quic := slices.ContainsFunc(addrs, maddr.IsQUIC)
	for _, a := range addrs {
		if maddr.IsQUIC(a) != quic || !manet.IsPublicAddr(a) {
			return addrs // it has both transports, or is on a network without NAT
		}
		host, rest := ma.SplitFirst(a)
		if other := otherTransport(rest); other != nil {
			both = append(both, host.Encapsulate(other))
		}
	}
	return both
}

// otherTransport returns the same port by the other transport, or nil if it is neither plain TCP nor plain QUIC.
func otherTransport(port ma.Multiaddr) ma.Multiaddr {
	if tcp, err := port.ValueForProtocol(ma.P_TCP); err == nil && len(port) == 1 {
		return ma.StringCast("/udp/" + tcp + "/quic-v1")
	}
	if udp, err := port.ValueForProtocol(ma.P_UDP); err == nil && len(port) == 2 && maddr.IsQUIC(port) {
		return ma.StringCast("/tcp/" + udp)
	}
	return nil
}
