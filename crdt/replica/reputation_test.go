package replica_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// A Judge compares the text of a kind with these constants, and asks them for their weights.
func TestJudgeKnowsTheKinds(t *testing.T) {
	for kind, want := range map[replica.FaultKind]struct {
		released replica.Fault
		weight   float64
	}{
		fault.DocMalformed:  {replica.FaultMalformed, 20},
		fault.DocForged:     {replica.FaultForged, 20},
		fault.DocInvalid:    {replica.FaultInvalid, 20},
		fault.DocIncomplete: {replica.FaultIncomplete, 10},
		fault.DocForked:     {replica.FaultForked, 2},
	} {
		if heard := replica.Fault(kind.String()); heard != want.released || heard.Weight() != want.weight {
			t.Errorf("a Judge hears %q with the weight %v, want %v", heard, heard.Weight(), want)
		}
	}
}
