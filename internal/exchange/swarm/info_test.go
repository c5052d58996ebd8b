package swarm_test

import (
	"io"
	"testing"
)

// Pushed leaves travel on another stream than the Have, and can overtake it.
func TestInfoCountsASenderBeforeItsHave(t *testing.T) {
	p := play(t, io.Discard, "store none 3", "up ann", "fetch")
	if info := p.Downloads.Progress(1); info.Peers != 0 {
		t.Errorf("before any answer the fetch has %d peers, want 0", info.Peers)
	}

	p.command("ann", []string{"nodes", "1"})
	if info := p.Downloads.Progress(1); info.Peers != 1 {
		t.Errorf("after the nodes the fetch has %d peers, want 1", info.Peers)
	}
}
