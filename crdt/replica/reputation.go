package replica

import "github.com/libp2p/go-libp2p/core/peer"

// Fault is a kind of peer misbehaviour.
type Fault string

// The faults reported to a Judge.
const (
	FaultMalformed  = Fault("malformed message about a document")
	FaultForged     = Fault("forged head of a document")
	FaultInvalid    = Fault("invalid commit of a document")
	FaultIncomplete = Fault("heads of a document without what they follow")
	FaultForked     = Fault("two histories of a document by one author")
)

// Weight returns the fault's penalty to a peer score of at most 100. Messages that no honest
// program sends cost most. A forked history costs little: restoring an old backup causes one,
// and it is harmless.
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

// Judge receives faults: those of the peer that sent or relayed a message or, for FaultForked,
// those of the author. Report must not block.
type Judge interface {
	Report(peer.ID, Fault)
}

// noJudge is the default Judge, which ignores faults.
type noJudge struct{}

func (noJudge) Report(peer.ID, Fault) {}
