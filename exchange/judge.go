package exchange

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Judge keeps peer scores. Its methods must not block. Options.OnFault and Options.Score replace it.
type Judge interface {
	// Score returns a peer's score. Peers below 0 are asked last.
	Score(peer.ID) float64
	Report(peer.ID, Fault)
}

// Fault is a kind of peer misbehaviour, as a Judge hears of it: the text of a [FaultKind].
type Fault = swap.Fault

// The faults reported to a Judge.
const (
	FaultJunk      = Fault("junk")
	FaultPromise   = Fault("broken promise")
	FaultStall     = Fault("stall")
	FaultFlood     = Fault("flood")
	FaultFrame     = Fault("frame out of place")
	FaultNodes     = Fault("wrong nodes")
	FaultMalformed = Fault("malformed message")
	FaultSlow      = Fault("message too slow")
)

// report logs a fault and passes it on.
func (x *Exchange) report(p peer.ID, k fault.Kind) {
	x.log.Debug("peer misbehaves", "peer", p, "fault", k.String())
	if x.o.OnFault != nil {
		x.o.OnFault(p, k)
	}
	if x.o.Judge != nil {
		x.o.Judge.Report(p, Fault(k.String()))
	}
}

// score returns a peer's score, or 0 if the program keeps none.
func (x *Exchange) score(p peer.ID) float64 {
	switch {
	case x.o.Score != nil:
		return x.o.Score(p)
	case x.o.Judge != nil:
		return x.o.Judge.Score(p)
	}
	return 0
}
