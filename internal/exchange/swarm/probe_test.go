package swarm_test

import (
	"io"
	"strconv"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
)

// TestPongsEngageBrake: a queue that two peers see slows the uplink, and one peer's word does not.
func TestPongsEngageBrake(t *testing.T) {
	for bobSees, want := range map[int]bool{0: false, 200: true} {
		p := &player{t: t, out: io.Discard, writes: make(map[peer.ID][]uint64)}
		say := func(verb string, args ...string) { p.command(verb, args) }
		say("store", "all", "4")
		say("up", "ann", "bob")
		say("ann", "open")
		say("bob", "open")
		say("ann", "request", "0", "1")
		say("bob", "request", "2")
		say("wait", "250ms")
		say("written", "ann")
		say("ann", "got", "0")
		say("ann", "pong", "250")
		say("bob", "pong", "250")
		say("wait", "500ms") // ann is pinged at 500 ms, bob at 750 ms
		say("ann", "pong", "700")
		say("bob", "pong", strconv.Itoa(750+bobSees))
		if rate := p.Uploads.BrakeRate(); (rate > 0) != want {
			t.Errorf("ann sees a queue of 200 ms and bob of %d: the limit is %.0f bytes/s", bobSees, rate)
		}
	}
}
