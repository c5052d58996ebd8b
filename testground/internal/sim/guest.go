package sim

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/publicnet"
)

// Guest is software other than a node that runs as a peer: under its identity, at its
// address, on its line. It is a Hosted or a Remote.
type Guest interface {
	// Close stops the guest and its host, and waits until both have ended.
	Close() error
}

// Hosted is a guest in this process.
type Hosted interface {
	Guest
	// Host returns the guest's libp2p host.
	Host() host.Host
}

// Remote is a guest in a process of its own.
type Remote interface {
	Guest
	// Connect connects it to another peer.
	Connect(ctx context.Context, to peer.AddrInfo) error
	// Connected returns the peers that it is connected to.
	Connected() []peer.ID
	// Kill ends it at once. Its stored data remains for the peer's next guest, unless lose is set.
	Kill(lose bool) error
}

// Seat holds the identity and network settings that a peer gives its guest.
type Seat struct {
	// Options give a libp2p host the peer's identity and transport. The host listens, and has no resource limits: other
	// software sets its own.
	Options []libp2p.Option
	// Key, At and Listen repeat parts of Options: the peer's identity, its IP address, and the multiaddr at which it
	// listens.
	Key    crypto.PrivKey
	At     netip.Addr
	Listen string
	// DHT is the prefix of the network's DHT protocol.
	DHT protocol.ID
	// Bootstrap lists the peers through which it joins the network.
	Bootstrap []peer.AddrInfo
	// Table lists the peers that it knows from an earlier run, nearest first.
	Table []peer.AddrInfo
	// NoMultipath turns off a daemon's remedies for lossy paths.
	NoMultipath bool
}

// StartGuest runs the guest that open returns in place of a node, until Stop or Crash.
func (p *Peer) StartGuest(ctx context.Context, open func(context.Context, Seat) (Guest, error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Runs() {
		return fmt.Errorf("start %s: it runs", p)
	}
	p.plugIn()
	s := Seat{
		Options: append(p.hostOptions(), noLimits, libp2p.ListenAddrStrings(p.listenAddrs()...)), Key: p.key, At: p.addr, Listen: p.listen(),
		DHT: "/p2pnode/" + networkName, Bootstrap: infos(p.o.Bootstrap), Table: infos(p.o.Table),
		NoMultipath: p.noMultipath,
	}
	if p.access != nil {
		s.DHT, s.Bootstrap = publicnet.Prefix, p.access.Bootstrap()
	}
	var g Guest
	var err error
	labelled(ctx, p, func(ctx context.Context) { g, err = open(ctx, s) })
	if err != nil {
		return fmt.Errorf("start %s: %w", p, err)
	}
	p.guest.Store(&g)
	return nil
}

// hostOptions returns the options that give a libp2p host the peer's identity and transport.
func (p *Peer) hostOptions() []libp2p.Option {
	if p.access != nil {
		return []libp2p.Option{p.access.Option(p.nic.(*fabric.NIC)), libp2p.Identity(p.key), libp2p.BandwidthReporter(&p.meter), p.connections}
	}
	return []libp2p.Option{
		p.nic.Transport(), libp2p.Identity(p.key),
		libp2p.BandwidthReporter(&p.meter),
		libp2p.DisableIdentifyAddressDiscovery(), // simulated addresses need no discovery
		libp2p.UDPBlackHoleSuccessCounter(nil), libp2p.IPv6BlackHoleSuccessCounter(nil),
		p.connections,
	}
}

// connsLimited is how many connections a node's own limits admit on any machine. A peer that is to
// keep more runs without those limits.
const connsLimited = 256

// connGrace is how long a new connection is safe from trimming when Conns is set. It is short because a lookup leaves
// many unneeded connections behind.
const connGrace = 5 * time.Second

// connections is a libp2p option that installs a connection manager for Conns, which the host then owns. A guest may
// have set one before; that one is already running, and must be closed.
func (p *Peer) connections(c *libp2p.Config) (err error) {
	if p.o.Conns <= 0 {
		return nil
	}
	if c.ConnManager != nil {
		err = c.ConnManager.Close()
	}
	if err == nil && p.o.Conns > connsLimited {
		err = noLimits(c)
	}
	if err == nil {
		c.ConnManager, err = connmgr.NewConnManager(p.o.Conns, 3*p.o.Conns, connmgr.WithGracePeriod(connGrace))
	}
	return err
}

// noLimits is a libp2p option that disables resource limits. Unlike libp2p's own, it may be given twice.
func noLimits(c *libp2p.Config) error {
	c.ResourceManager = &network.NullResourceManager{}
	return nil
}

// infos returns the IDs and addresses of peers.
func infos(peers []*Peer) []peer.AddrInfo {
	var list []peer.AddrInfo
	for _, p := range peers {
		list = append(list, p.Info())
	}
	return list
}

// Info returns the peer's ID and address.
func (p *Peer) Info() peer.AddrInfo {
	return peer.AddrInfo{ID: p.id, Addrs: []ma.Multiaddr{ma.StringCast(p.listen())}}
}

// Guest is the running guest, nil if there is none.
func (p *Peer) Guest() Guest {
	if g := p.guest.Load(); g != nil {
		return *g
	}
	return nil
}

// Runs reports whether the peer is running, as a node or as a guest.
func (p *Peer) Runs() bool { return p.node.Load() != nil || p.guest.Load() != nil }

// Connect connects to another peer.
func (p *Peer) Connect(ctx context.Context, to *Peer) error {
	if n := p.Node(); n != nil {
		return n.Connect(ctx, to.Addr())
	}
	switch g := p.Guest().(type) {
	case Hosted:
		return g.Host().Connect(ctx, to.Info())
	case Remote:
		return g.Connect(ctx, to.Info())
	}
	return errors.New("peer does not run")
}

// Connected returns the sorted IDs of the peers that p is connected to.
func (p *Peer) Connected() []string {
	var ids []string
	if n := p.Node(); n != nil {
		for _, o := range n.Peers() {
			ids = append(ids, o.ID)
		}
	}
	var guests []peer.ID
	switch g := p.Guest().(type) {
	case Hosted:
		guests = g.Host().Network().Peers()
	case Remote:
		guests = g.Connected()
	}
	for _, id := range guests {
		ids = append(ids, id.String())
	}
	slices.Sort(ids)
	return ids
}

// take marks the peer as stopped, and returns the function that closes its node or guest, or nil if it was not running.
func (p *Peer) take() func() error {
	if n := p.node.Swap(nil); n != nil {
		return n.Close
	}
	if g := p.guest.Swap(nil); g != nil {
		return (*g).Close
	}
	return nil
}
