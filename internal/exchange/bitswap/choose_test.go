package bitswap_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A peer that serves a crowd begins late, but then sends at full speed. Bitswap cannot cancel a block that has begun.
func TestABlockThatBeginsLateIsJudgedByItsOwnPace(t *testing.T) {
	var sent strings.Builder
	p := &player{t: t, out: &sent, m: engine.New(engine.Options{Seed: 1}), start: time.Unix(1e9, 0), names: make(map[cid.Cid]string)}
	p.now = p.start
	play := func(lines ...string) {
		for _, line := range lines {
			p.command(strings.Fields(line))
		}
	}

	// Ann proves to be fast, and only Bob has the next block.
	large := must.Get(block.New(make([]byte, 1<<20), block.Prefix{Codec: cid.Raw}))
	play("up ann rtt=50ms", "up bob rtt=50ms")
	p.step(fetch.Want{Session: 1, Cids: []cid.Cid{large.Cid()}})
	play("wait 50ms")
	p.step(bitswap.Receiving{Peer: "ann", Size: 64 << 10})
	p.step(bitswap.Received{Peer: "bob", Haves: []cid.Cid{large.Cid()}})
	play("wait 200ms")
	p.step(bitswap.Received{Peer: "ann", Blocks: []block.Block{large}})
	play("want 1 x", "wait 50ms", "recv ann dont:x", "wait 900ms")

	sent.Reset()
	p.step(bitswap.Receiving{Peer: "bob", Size: 64 << 10})
	play("recv ann have:x", "wait 20ms")
	p.step(bitswap.Receiving{Peer: "bob", Size: 64 << 10})
	if sent.Len() > 0 {
		t.Fatalf("after the block's first bytes: %s; want no request", &sent)
	}

	play("wait 800ms")
	p.step(bitswap.Receiving{Peer: "bob", Size: 16 << 10})
	if !strings.Contains(sent.String(), "ann") {
		t.Errorf("after a trickle: %q, want a request to ann", &sent)
	}
}
