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

// As package node has it: what faults weigh together that have a peer banned, and how long it
// takes until half of it is forgiven.
const (
	banWeight  = 50
	forgivenIn = 10 * time.Minute
)

// fair fails if one of some nodes has banned one of the honest peers, or would have if it had not
// been named: those that a script connects are.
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
		i := slices.IndexFunc(honest, func(o *sim.Peer) bool { return o.ID().String() == s.ID })
		if i >= 0 && (s.Status == node.PeerBanned || worst(s.Faults) >= banWeight) {
			return fmt.Errorf("%s, which is honest, is banned by %s, or would be: %+v", honest[i], p, s.Faults)
		}
	}
	return nil
}

// worst is the most that faults have weighed together at any time.
func worst(faults []node.PeerFault) (most float64) {
	var now float64
	var last time.Time
	for _, f := range faults {
		now = now*math.Exp2(-f.Time.Sub(last).Seconds()/forgivenIn.Seconds()) + f.Weight
		most, last = max(most, now), f.Time
	}
	return most
}
