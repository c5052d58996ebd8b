package replica

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Fault is a kind of peer misbehaviour, as a Judge hears of it: the text of a [FaultKind].
type Fault string

// The faults reported to a Judge.
const (
	FaultMalformed  = Fault("malformed message about a document")
	FaultForged     = Fault("forged head of a document")
	FaultInvalid    = Fault("invalid commit of a document")
	FaultIncomplete = Fault("heads of a document without what they follow")
	FaultForked     = Fault("two histories of a document by one author")
)

// Weight returns the fault's penalty to a peer score of at most 100. It is that of its [FaultKind], except that
// FaultForked costs 2 instead of nothing.
func (f Fault) Weight() float64 {
	if f == FaultForked {
		return 2
	}
	for k := range fault.Kinds() {
		if k.Protocol() == fault.DocMalformed.Protocol() && k.String() == string(f) {
			return k.Weight()
		}
	}
	return 0
}

// Judge receives faults: those of the peer that sent or relayed a message or, for FaultForked,
// those of the author. Report must not block. Options.OnFault replaces it.
type Judge interface {
	Report(peer.ID, Fault)
}

// reportTo returns the function that passes faults to a Judge, or nil for nil.
func reportTo(j Judge) fault.Func {
	if j == nil {
		return nil
	}
	return func(p peer.ID, k fault.Kind) { j.Report(p, Fault(k.String())) }
}
