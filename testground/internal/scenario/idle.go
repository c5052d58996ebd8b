package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// idle: the cost of a network that is not used.
var idle = Scenario{
	Name: "idle", Doc: "the upkeep of an idle network, and the cost of simulating it", Peers: 100,
	TimeMax: 4 * time.Hour, Clients: speakers,
	Params: []Param{
		{"degree", "10", "minimum connections per peer"},
		{"settle", "60s", "time before the measurement"},
		{"minutes", "3", "duration of the measurement"},
		{"messages", "0", "broadcasts per minute, from random peers"},
		{"size", "1024", "message size, bytes"},
		rampParam, connsParam,
	},
	Run: runIdle,
}

// runIdle lets the network settle, and then records the bytes and messages that a peer sends on average, with optional
// broadcasts. It fails if a peer has banned another, since all are honest.
func runIdle(ctx context.Context, r *Run) error {
	settle, messages, size := r.Duration("settle"), r.Int("messages"), r.Int("size")
	last := time.Duration(r.Int("minutes")) * time.Minute
	if messages < 0 || last <= 0 {
		return fmt.Errorf("idle: %d messages a minute for %v, want 0 or more for some time", messages, last)
	}
	publish, err := r.listeners(ctx, newsName, r.Int("degree"), func(*sim.Peer, []byte, peer.ID) {})
	if err != nil {
		return err
	}
	time.Sleep(settle)
	r.Logf("settled")
	before := r.sent(anyProtocol)
	for end := time.Now().Add(last); time.Now().Before(end); {
		if messages == 0 {
			time.Sleep(time.Until(end))
			break
		}
		if err := publish[r.Net.Rand().IntN(len(publish))](ctx, make([]byte, size)); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		time.Sleep(time.Minute / time.Duration(messages))
	}
	after, n := r.sent(anyProtocol), float64(r.Peers)
	at := r.Net.Age()
	r.Measure.Add("sent_bytes_per_peer_s", at, -1, float64(after.Out-before.Out)/n/last.Seconds())
	r.Measure.Add("messages_per_peer_minute", at, -1, float64(after.Writes-before.Writes)/n/last.Minutes())
	return r.fair(r.Net.Peers(), r.Net.Peers())
}

func anyProtocol(protocol.ID) bool { return true }
