package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// Kinds of garbage.
const (
	garbageBlock   = "block"   // a block that was not requested
	garbageBitswap = "bitswap" // a malformed message
	garbageSwarm   = "swarm"   // a malformed frame
	garbagePart    = "part"    // a part that ends beyond its leaf
	garbageSlice   = "slice"   // a slice that lies off the grid
	garbagePull    = "pull"    // a well-formed pull of a leaf that the victim's file does not have
	garbageDHT     = "dht"     // a malformed request
	garbageGossip  = "gossip"  // a message without a signature
	garbageCommit  = "commit"  // a document's commit with a forged author
)

var garbageKinds = []string{
	garbageBlock, garbageBitswap, garbageSwarm, garbagePart, garbageSlice, garbagePull, garbageDHT, garbageGossip, garbageCommit,
}

// garbage: a peer sends invalid data for as long as it can connect.
var garbage = Scenario{
	Name: "garbage", Doc: "one peer keeps sending invalid data to another", Peers: 20,
	TimeMax: 2 * time.Hour,
	Params: []Param{
		{"kind", garbageBlock, "the invalid data: " + strings.Join(garbageKinds, ", ")},
		{"every", "1s", "interval between items"},
		{"minutes", "10", "duration of the attack"},
		strictParam,
	},
	Run: runGarbage,
}

// garbageMax is the number of invalid items within which the sender must be banned.
const garbageMax = 10

// runGarbage has one attacker send invalid data to a victim. The goals are that it is banned within garbageMax items,
// and that it cannot connect again.
func runGarbage(ctx context.Context, r *Run) error {
	kind, minutes := r.Text("kind"), r.Int("minutes")
	if !slices.Contains(garbageKinds, kind) {
		return fmt.Errorf("parameter kind: %q, want one of %s", kind, strings.Join(garbageKinds, ", "))
	}
	honest, err := r.startNetwork(ctx, fewConnections)
	if err != nil {
		return err
	}
	victim, c := honest[0], new(coalition)
	p, err := newPolluter(ctx, r, kind, honest)
	if err != nil {
		return err
	}
	if err := c.add(r, 1, keyspace.Key{}, 0); err != nil {
		return err
	}
	if err := c.start(ctx, r, p.prepare); err != nil {
		return err
	}
	gone, back, all := p.pollute(ctx, c.peers[0], victim, r.Duration("every"), time.Duration(minutes)*time.Minute)
	r.Logf("%s: banned after %d items, reconnected in %d of %d tries", kind, gone, back, all)
	g := goals{r: r}
	g.atMost("sent_until_gone", float64(gone), garbageMax)
	g.atMost("back_share", share(back, all), 0)
	return g.err()
}
