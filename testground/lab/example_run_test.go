package lab_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/testground/lab"
)

// go test only compiles the example, because Main does not return. This test plays its scenario. It has a file of its
// own, since the documentation shows the scenario only if the example's file holds no test.
func TestExampleScenario(t *testing.T) { lab.Test(t, handover, "-seed", "1") }

func TestExampleBottleneck(t *testing.T) {
	for _, medium := range []string{"mem", "cubic", "quic"} {
		lab.Test(t, office, "-seed", "1", "-net", medium)
	}
}
