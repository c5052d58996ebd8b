package lab

import (
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// Bytes counts the bytes that were sent and received.
type Bytes struct {
	Out, In int64
	// Writes counts the calls that wrote to a stream, and so the messages of a protocol that writes each at once.
	Writes int64
}

// Traffic is the bytes since the run began. Stops and crashes lose none.
type Traffic struct {
	// Link is what has crossed the link, with packet headers and retransmissions. Only -net quic includes handshakes,
	// acknowledgements and encryption.
	Link Bytes
	// Protocols is what the finished calls have written to streams and read from them. The negotiation of a stream counts
	// as /multistream/1.0.0, unless its opener knew the outcome. A relayed stream counts in the relay's protocol too.
	Protocols map[protocol.ID]Bytes
}

// Traffic returns the peer's bytes so far.
func (p *Peer) Traffic() Traffic { return trafficOf(p.sim.Traffic()) }

// Traffic returns the sum of all peers' bytes so far.
func (n *Network) Traffic() Traffic { return trafficOf(n.run.Net.Traffic().Traffic) }

func trafficOf(counted measure.Traffic) Traffic {
	t := Traffic{Link: Bytes(counted.Link), Protocols: make(map[protocol.ID]Bytes)}
	for name, b := range counted.Protocols {
		t.Protocols[protocol.ID(name)] = Bytes(b)
	}
	return t
}
