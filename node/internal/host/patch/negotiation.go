package patch

import (
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"go.uber.org/fx"
)

// negotiationTime is how long an inbound stream may take to name its protocol: as long as the exchange awaits an answer.
// The time of a probe is too short, since a connection lives on while later packets pile up behind a lost one.
const negotiationTime = 2 * time.Minute

// AwaitNegotiation replaces the host's 10 s, which have no option, with negotiationTime. On a congested line of any
// transport the name can be that late, and a reset then loses data that the peer takes for sent.
func AwaitNegotiation(c *libp2p.Config) error {
	wrap := func(h host.Host) {
		streams, ok := h.Network().(*swarm.Swarm)
		if !ok {
			return
		}
		negotiate := streams.StreamHandler()
		streams.SetStreamHandler(func(s network.Stream) { negotiate(&accepted{Stream: s}) })
	}
	return c.Apply(libp2p.WithFxOption(fx.Invoke(wrap)))
}

// accepted is an inbound stream. Its first deadline is the host's for the name of the protocol.
type accepted struct {
	network.Stream
	timed atomic.Bool
}

func (s *accepted) SetDeadline(t time.Time) error {
	if !s.timed.Swap(true) && !t.IsZero() {
		t = time.Now().Add(negotiationTime)
	}
	return s.Stream.SetDeadline(t)
}
