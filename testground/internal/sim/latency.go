package sim

import (
	"net/netip"
	"time"
)

func (n *Network) latency(a, b netip.Addr) time.Duration {
	if n.config.Pulse != nil {
		n.config.Pulse()
	}
	n.mu.Lock()
	p, q := n.peerAt(a), n.peerAt(b)
	n.mu.Unlock()
	return n.Latency(p, q)
}

// peerAt returns the peer at an address. For a server of the public network it returns a stand-in with only a region.
func (n *Network) peerAt(a netip.Addr) *Peer {
	if p := n.byAddr[a]; p != nil || n.internet == nil {
		return p
	}
	server := new(Peer)
	server.SetRegion(int(a.As4()[1]))
	return server
}

// SetLatency replaces Config.Latency. Call it before the first peer starts.
func (n *Network) SetLatency(f func(a, b *Peer) time.Duration) { n.config.Latency = f }

// SetUniformLatency gives all pairs one latency from now on, whatever their regions.
func (n *Network) SetUniformLatency(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.uniform, n.pairs = &d, nil
}

// SetPairLatency sets the latency from a to b from now on.
func (n *Network) SetPairLatency(a, b *Peer, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pairs == nil {
		n.pairs = make(map[Pair]time.Duration)
	}
	n.pairs[Pair{a, b}] = d
}

// Latency is how long a packet takes between two peers, one way.
func (n *Network) Latency(a, b *Peer) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if d, set := n.pairs[Pair{a, b}]; set {
		return d
	}
	if n.uniform != nil {
		return *n.uniform
	}
	return n.config.Latency(a, b)
}
