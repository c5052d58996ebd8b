package sim

import (
	"fmt"
	"net/netip"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/timeline"
	"github.com/p2pnode/p2pnode/testground/internal/wiretap"
)

// tapStream returns the tap for one end of a new stream.
func (n *Network) tapStream(end fabric.StreamEnd) fabric.Tap {
	counter := n.tap.Stream()
	if n.config.Timeline == nil {
		return countingTap{counter}
	}

	t := &tracingTap{net: n, counter: counter, events: timeline.Stream{
		Emit: n.config.Timeline, Local: n.numberAt(end.Local), Remote: n.numberAt(end.Remote), ID: fmt.Sprintf("%d.%d", end.Conn, end.Stream),
	}}
	counter.OnMessage = func(name string) { t.messages = append(t.messages, name) }
	t.events.Open(n.Age())
	return t
}

func (n *Network) numberAt(a netip.Addr) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p := n.byAddr[a]; p != nil {
		return p.number
	}
	return timeline.Stranger
}

// countingTap counts messages.
type countingTap struct{ counter *wiretap.Stream }

func (t countingTap) Sent(p []byte)  { t.counter.Write(p) }
func (countingTap) Arrived(int)      {}
func (countingTap) Ended(_, _ error) {}

// tracingTap also puts them on the timeline.
type tracingTap struct {
	net      *Network
	counter  *wiretap.Stream
	events   timeline.Stream
	messages []string // the types in the current write
}

func (t *tracingTap) Sent(p []byte) {
	t.messages = nil
	t.counter.Write(p)
	t.events.Sent(t.net.Age(), len(p), t.counter.Protocol(), t.messages)
}

func (t *tracingTap) Arrived(size int)    { t.events.Arrived(t.net.Age(), size) }
func (t *tracingTap) Ended(in, out error) { t.events.End(t.net.Age(), in, out) }
