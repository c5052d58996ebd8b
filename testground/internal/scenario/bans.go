package scenario

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// Copies of package node's settings: the total weight of faults that bans a peer, and their half-life.
const (
	banWeight  = 50
	forgivenIn = 10 * time.Minute
)

// fair fails if one of the nodes has banned an honest peer. A peer that a script connects by its address is exempt from
// bans, so fair also fails if its faults would have sufficed.
func (r *Run) fair(nodes, honest []*sim.Peer) error {
	for _, p := range nodes {
		if err := isFair(p, honest); err != nil {
			return err
		}
	}
	r.Measure.Add("honest_banned", r.Net.Age(), -1, 0)
	r.Measure.AddBound(measure.Bound{Series: "honest_banned", Label: AtMost})
	return nil
}

func isFair(p *sim.Peer, honest []*sim.Peer) error {
	n := p.Node()
	if n == nil {
		return nil
	}
	for _, s := range n.PeerScores() {
		if s.Status != node.PeerBanned && worst(s.Faults) < banWeight {
			continue
		}
		if i := slices.IndexFunc(honest, func(o *sim.Peer) bool { return o.ID().String() == s.ID }); i >= 0 {
			return fmt.Errorf("%s, which is honest, is banned by %s, or would be: %+v", honest[i], p, s.Faults)
		}
	}
	return nil
}

// worst returns the highest total weight that the decaying faults reached at any time.
func worst(faults []node.PeerFault) (most float64) {
	var now float64
	var last time.Time
	for _, f := range faults {
		now = now*math.Exp2(-f.Time.Sub(last).Seconds()/forgivenIn.Seconds()) + f.Weight
		most, last = max(most, now), f.Time
	}
	return most
}
