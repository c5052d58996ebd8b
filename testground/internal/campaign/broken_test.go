//go:build campaign

package campaign

import (
	"testing"

	mistakes "github.com/p2pnode/p2pnode/internal/testbed/broken"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

func TestMistakesNameScenarios(t *testing.T) {
	for _, b := range mistakes.All() {
		if _, err := scenario.Find(b.Scenario); b.Test == "" && err != nil {
			t.Errorf("%s: %v", b.Name, err)
		}
	}
}
