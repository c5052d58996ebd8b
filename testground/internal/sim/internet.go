package sim

import (
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/publicnet"
)

// Continents returns the one-way latencies between Europe, America and Asia, where nearly all public servers are.
func Continents() Matrix {
	const ms = time.Millisecond
	return Matrix{{20 * ms, 55 * ms, 115 * ms}, {55 * ms, 25 * ms, 90 * ms}, {115 * ms, 90 * ms, 35 * ms}}
}

// OpenInternet surrounds the peers with a model of the public IPFS network, which ends with this one.
func (n *Network) OpenInternet(s publicnet.Settings) (_ *publicnet.Network, err error) {
	f, ok := n.fabric.(mem)
	if !ok || n.internet != nil {
		return nil, errors.New("model the public network: a run can have one, and only with -net mem or cubic")
	}
	public, err := publicnet.New(f.Fabric, s, n.config.Seed)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.internet = public
	return public, err
}

func (n *Network) hasInternet() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.internet != nil
}

// JoinInternet connects the peer to the network of OpenInternet from its next start on. A node then has its default
// NAT traversal, and uses that network for internet tickets. If its Network is configured as "ipfs", it joins it.
func (p *Peer) JoinInternet(place publicnet.Place) *publicnet.Access {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.home = place.Home
	p.access = p.net.internet.Connect(p.addr, place)
	return p.access
}

// listenAddrs returns the addresses at which the peer's host listens.
func (p *Peer) listenAddrs() (addrs []string) {
	if p.access == nil {
		return []string{p.listen()}
	}
	for _, a := range p.access.Listen() {
		addrs = append(addrs, a.String())
	}
	return addrs
}

// useInternet completes the options of a node that has joined the internet.
func (p *Peer) useInternet(o *node.Options) {
	for _, b := range p.access.Bootstrap() {
		addrs, _ := peer.AddrInfoToP2pAddrs(&b) // its ID is valid
		for _, a := range addrs {
			o.InternetBootstrap = append(o.InternetBootstrap, a.String())
		}
	}
	if o.Network == dht.NetworkPublic {
		o.Bootstrap = o.InternetBootstrap
	}
}
