package upload

import "slices"

// solitaryMax is how many peers may be interested while some of them skip the turns. More would fill a long line in any
// case, and divide a slow one into shares that receivers give up on.
const solitaryMax = 32

// markSolitary finds the peers that compete for the uplink, but share no DAG with another peer.
//
// Turns pay because a peer that has a whole leaf passes it on. A solitary peer passes nothing on, and its turn may leave
// the uplink idle: a connection on a long line spends it in slow start. So the transports share the uplink among these
// peers, as they do for a web server.
func (s *Scheduler) markSolitary(interested []*Peer) {
	for _, p := range s.peers {
		p.solitary = false
	}
	if len(interested) < 2 || len(interested) > solitaryMax {
		return
	}

	peersOf := make(map[*Stock]int)
	for _, p := range s.peers {
		for _, q := range p.queues {
			peersOf[q.stock]++
		}
	}
	for _, p := range interested {
		p.solitary = !slices.ContainsFunc(p.queues, func(q *Queue) bool { return peersOf[q.stock] > 1 })
	}
}

// needsNoTurn reports whether the peer is served beside the others. Under the user's limit, all take turns.
func (s *Scheduler) needsNoTurn(p *Peer) bool {
	return s.isLossy(p) || (p.solitary && !s.o.Limit.Limited())
}
