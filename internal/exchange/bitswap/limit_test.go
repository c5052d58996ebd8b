package bitswap_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
)

// The last block arrives from one peer while another idles, whose rate is unknown because it has sent only the root.
// A second copy would share the download limit, so it is requested only if the first is much slower than the limit.
func TestMoveUnderLimit(t *testing.T) {
	const limit = 125_000
	for name, tt := range map[string]struct {
		rate        int // of the busy peer, in bytes/s
		near, moves bool
	}{
		"at half of the limit":    {rate: limit / 2},
		"far below the limit":     {rate: limit / 20, moves: true},
		"the idle peer is exempt": {rate: limit / 2, near: true, moves: true},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			start := time.Unix(1e9, 0)
			p := &player{t: t, out: &log, m: engine.New(engine.Options{Seed: 1}), start: start, now: start, names: make(map[cid.Cid]string)}
			play := func(lines ...string) {
				for _, line := range lines {
					p.command(strings.Fields(line))
				}
			}
			isAsked := func(id string) bool {
				for _, row := range p.m.Bitswap.Table() {
					if string(row.Peer) == id {
						return row.Asked > 0
					}
				}
				return false
			}
			p.step(engine.Limits{Down: limit})
			p.step(engine.Peer{Bitswap: true, ID: "idle", RTT: 50 * ms, Near: tt.near})
			play("want 1 root", "up busy rtt=25ms", "wait 50ms", "recv idle have:root", "recv busy have:root", "recv idle block:root", "want 1 last")
			if !isAsked("busy") {
				t.Fatalf("the nearer peer was not asked:\n%s", &log)
			}
			moved := false
			for range 20 {
				play("wait 100ms")
				p.step(bitswap.Receiving{Peer: "busy", Size: tt.rate / 10})
				moved = moved || isAsked("idle")
			}
			if moved != tt.moves {
				t.Errorf("moved: %t, want %t\n%s", moved, tt.moves, &log)
			}
		})
	}
}
