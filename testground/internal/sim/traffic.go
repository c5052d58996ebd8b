package sim

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// negotiation is the protocol of a stream until its ends have agreed on one.
const negotiation = "/multistream/1.0.0"

// meter counts a peer's bytes over all its starts. It replaces libp2p's own counter, whose goroutine never ends, which a
// synctest bubble does not allow.
type meter struct {
	mu        sync.Mutex // guards the following
	protocols map[string]measure.Bytes
	nic       NIC           // may be nil
	earlier   measure.Bytes // of the interfaces before nic
}

// follow counts the bytes of an interface from now on. A crash or a move replaces it.
func (t *meter) follow(nic NIC) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if nic != t.nic {
		t.earlier, t.nic = t.link(), nic
	}
}

func (t *meter) link() measure.Bytes {
	if t.nic == nil {
		return t.earlier
	}
	now := t.nic.Traffic()
	return t.earlier.Plus(measure.Bytes{Out: now.BytesOut, In: now.BytesIn})
}

func (t *meter) add(id protocol.ID, more measure.Bytes) {
	if more.Out == 0 && more.In == 0 {
		return // a failed call
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.protocols == nil {
		t.protocols = make(map[string]measure.Bytes)
	}
	name := cmp.Or(string(id), negotiation)
	t.protocols[name] = t.protocols[name].Plus(more)
}

// Traffic returns the peer's bytes so far, over all its starts.
func (p *Peer) Traffic() measure.Traffic {
	t := &p.meter
	t.mu.Lock()
	defer t.mu.Unlock()
	return measure.Traffic{Link: t.link(), Protocols: maps.Clone(t.protocols)}
}

// Traffic returns the bytes of all peers so far, and names what they and Messages leave out.
func (n *Network) Traffic() measure.Totals {
	var peers []measure.Traffic
	for _, p := range n.Peers() {
		peers = append(peers, p.Traffic())
	}
	t := measure.Sum(peers)

	_, modelled := n.fabric.(mem)
	if modelled {
		t.Omits = append(t.Omits, "handshakes, acknowledgements, keepalives, and the framing of encryption and yamux")
	}
	if n.hasInternet() {
		t.Omits = append(t.Omits, "the links of the public network's servers")
	}
	for _, name := range slices.Sorted(maps.Keys(t.Protocols)) {
		counted := modelled && n.tap.Knows(name)
		if !counted && name != negotiation {
			t.Uncounted = append(t.Uncounted, name)
		}
	}
	return t
}

var _ metrics.Reporter = (*meter)(nil)

func (t *meter) LogSentMessageStream(n int64, id protocol.ID, _ peer.ID) {
	t.add(id, measure.Bytes{Out: n, Writes: 1})
}
func (t *meter) LogRecvMessageStream(n int64, id protocol.ID, _ peer.ID) {
	t.add(id, measure.Bytes{In: n})
}

// The simulator does not use the remaining methods of metrics.Reporter.
func (t *meter) LogSentMessage(int64)                                  {}
func (t *meter) LogRecvMessage(int64)                                  {}
func (t *meter) GetBandwidthForPeer(peer.ID) metrics.Stats             { return metrics.Stats{} }
func (t *meter) GetBandwidthForProtocol(protocol.ID) metrics.Stats     { return metrics.Stats{} }
func (t *meter) GetBandwidthTotals() metrics.Stats                     { return metrics.Stats{} }
func (t *meter) GetBandwidthByPeer() map[peer.ID]metrics.Stats         { return nil }
func (t *meter) GetBandwidthByProtocol() map[protocol.ID]metrics.Stats { return nil }
func (t *meter) Reset()                                                {}
func (t *meter) TrimIdle(time.Time)                                    {}
