package bench

import (
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/runner/runnertest"
)

func TestMain(m *testing.M) { runnertest.Main(m) }
