package bench

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/runner/runnertest"
)

// TestCosts: networks of two sizes, each with nothing and with something to do, as a table
// and as curves.
func TestCosts(t *testing.T) {
	c := runnertest.New(t, Commands())
	file := filepath.Join(t.TempDir(), "costs.md")
	c.Do(t, runner.ExitOK, "costs", "-peers", "4,6", "-out", file)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{
		"`go run ./testground costs -peers 4,6`", "| idle | 4 |", "| idle | 6 |",
		"| one broadcast per second | 6 |", "![The table as a chart](costs.svg)",
	} {
		if !strings.Contains(string(text), part) {
			t.Errorf("no %q in\n%s", part, text)
		}
	}
	picture, err := os.ReadFile(filepath.Join(filepath.Dir(file), "costs.svg"))
	if err != nil || !strings.Contains(string(picture), "memory, MB") {
		t.Errorf("the curves are %q, %v", picture, err)
	}
}

func TestCostsMistakes(t *testing.T) {
	c := runnertest.New(t, Commands())
	c.Do(t, runner.ExitUsage, "costs", "-peers", "ten")
	c.Says(t, `-peers "ten"`)
	c.Do(t, runner.ExitUsage, "costs", "-peers", "10,0")
	c.Do(t, runner.ExitUsage, "costs", "more")
	c.Do(t, runner.ExitUsage, "costs", "-peers", "100000000")
	c.Says(t, "100000000 peers", "use -force")
}
