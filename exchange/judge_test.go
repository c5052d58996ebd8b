package exchange_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// A Judge compares the text of a kind with these constants.
func TestJudgeKnowsTheKinds(t *testing.T) {
	for released, kind := range map[exchange.Fault]exchange.FaultKind{
		exchange.FaultJunk:      fault.ExchangeJunk,
		exchange.FaultPromise:   fault.ExchangePromise,
		exchange.FaultStall:     fault.ExchangeStall,
		exchange.FaultFlood:     fault.ExchangeFlood,
		exchange.FaultFrame:     fault.ExchangeFrame,
		exchange.FaultNodes:     fault.ExchangeNodes,
		exchange.FaultMalformed: fault.ExchangeMalformed,
		exchange.FaultSlow:      fault.ExchangeSlow,
	} {
		if string(released) != kind.String() {
			t.Errorf("a Judge expects %q, and hears %q", released, kind)
		}
	}
}
