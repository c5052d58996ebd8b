package lab

import (
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// SetLatency gives all pairs of peers one latency from now on, one way and without jitter. It replaces those of the
// regions and of [Peer.SetLatencyTo]. A negative one, or one above an hour, fails the run.
func (n *Network) SetLatency(oneWay time.Duration) {
	if err := scenario.CheckLatency(oneWay); err != nil {
		n.run.Refuse(fmt.Errorf("set the latency: %w", err))
		return
	}
	n.run.Net.SetUniformLatency(oneWay)
}

// SetLatencyTo is [Network.SetLatency] for the packets from this peer to another. The way back stays as it is.
func (p *Peer) SetLatencyTo(to *Peer, oneWay time.Duration) {
	if err := scenario.CheckLatency(oneWay); err != nil {
		p.net.run.Refuse(fmt.Errorf("set the latency from %s to %s: %w", p, to, err))
		return
	}
	p.net.run.Net.SetPairLatency(p.sim, to.sim, oneWay)
}

// LatencyTo returns how long a packet now takes to another peer, without jitter and queues.
func (p *Peer) LatencyTo(to *Peer) time.Duration { return p.net.run.Net.Latency(p.sim, to.sim) }

// Regions returns the number of regions: the rows of the file that the parameter latency names, or else 8.
func (n *Network) Regions() int { return n.run.Regions() }

// Region returns the peer's region, from 0. Peers are placed in turn, so a property that you derive from
// [Peer.Number] may coincide with the region. Draw it from [Peer.Rand] instead.
func (p *Peer) Region() int { return p.sim.Region() }

// SetRegion moves the peer to a region at once. One that does not exist fails the run.
func (p *Peer) SetRegion(region int) {
	if region < 0 || region >= p.net.Regions() {
		p.net.run.Refuse(fmt.Errorf("set the region of %s: %d is not between 0 and %d", p, region, p.net.Regions()-1))
		return
	}
	p.sim.SetRegion(region)
}
