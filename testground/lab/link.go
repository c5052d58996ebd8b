package lab

import (
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// Link is a peer's access link. The zero value is a perfect one.
type Link struct {
	Up, Down int           // bits per second; 0 is unlimited
	Jitter   time.Duration // the most that this end adds to a packet's delay
	Loss     float64       // share of packets; a path loses as many as the worse of its two links
	NAT      bool          // refuses inbound connections

	// Bucket puts a policer in place of the link's queues: so many bytes pass at once, and packets beyond the rate are
	// dropped. 0 is no policer. Under -net mem, whose senders never exceed a rate, it has no effect.
	Bucket int
	// Shared lies between the link and the rest of the network. The zero value is none.
	Shared Bottleneck

	// Queue is how long a packet may wait in one first-in, first-out queue for each direction, as in most home routers.
	// 0 is a fair queue up, and 100 ms down. Under -net quic it applies only to the uplink.
	Queue time.Duration
	// Burst is how many packets in a row are lost at a time. Their share stays Loss. 0 is one.
	Burst int
	// StayWarm keeps the peer's congestion windows over a pause, after which slow start otherwise begins again. Under
	// -net mem and -net quic, connections always stay warm.
	StayWarm bool
}

// Bottleneck is a link that several peers share, as in a home or an office. Peers whose [Link] has equal values share
// one, and the traffic between them does not cross it. Their latencies stay as they are.
type Bottleneck struct {
	Name     string        // tells apart two that are otherwise equal
	Up, Down int           // bits per second, for all its peers together; 0 is unlimited
	Queue    time.Duration // how long a packet may wait before it is dropped; default 100 ms
	Bucket   int           // bytes of a policer in place of the queue, as in [Link]
}

// Link returns the peer's link. It begins as the parameters uplink, downlink, jitter and loss say.
func (p *Peer) Link() Link { return p.link }

// SetLink changes the peer's link at once. A negative value, a Loss above 1, a Jitter or Queue above an hour, a Bucket
// below 1500 bytes, or a Queue beside a Bucket fails the run. So does a Queue or a Burst under -net mem.
func (p *Peer) SetLink(l Link) {
	line := fabric.Line{
		Up: l.Up, Down: l.Down, Jitter: l.Jitter, Loss: l.Loss, NoInbound: l.NAT,
		Bucket: l.Bucket, Shared: fabric.Bottleneck(l.Shared), Queue: l.Queue, Burst: l.Burst, StayWarm: l.StayWarm,
	}
	err := line.Check()
	if p.net.run.Net.Ideal() && (l.Queue > 0 || l.Burst > 1) {
		err = errors.New("-net mem has no queues and no bursts of loss")
	}
	if err != nil {
		p.net.run.Refuse(fmt.Errorf("set the link of %s: %w", p, err))
		return
	}
	p.link = l
	p.sim.SetLine(line)
}

// linkOf returns the link that the run's parameters describe.
func linkOf(l fabric.Line) Link { return Link{Up: l.Up, Down: l.Down, Jitter: l.Jitter, Loss: l.Loss} }
