package replica

import "github.com/libp2p/go-libp2p/core/peer"

// Fault is a way for a peer to misbehave.
type Fault string

// The faults that a Judge hears of.
const (
	FaultMalformed  = Fault("malformed message about a document")
	FaultForged     = Fault("forged head of a document")
	FaultInvalid    = Fault("invalid commit of a document")
	FaultIncomplete = Fault("heads of a document without what they follow")
	FaultForked     = Fault("two histories of a document by one author")
)

// Weight returns how many of a peer's at most 100 points the fault costs. Messages that no honest
// program sends cost most. Two histories cost little: restoring an old backup makes them, and they
// do no harm.
func (f Fault) Weight() float64 {
	switch f {
	case FaultMalformed, FaultForged, FaultInvalid:
		return 20
	case FaultIncomplete:
		return 10
	case FaultForked:
		return 2
	}
	return 0
}

// Judge is told of faults: those of the peer that sent or relayed a message, or for FaultForked
// those of the author. Report must not block.
type Judge interface {
	Report(peer.ID, Fault)
}

// lenient is the default Judge, which ignores faults.
type lenient struct{}

func (lenient) Report(peer.ID, Fault) {}
