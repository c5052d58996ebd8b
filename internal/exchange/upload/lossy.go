package upload

import "time"

// lossyTime is how long a report of loss holds. The driver repeats it each second.
const lossyTime = 3 * time.Second

// NoteLoss records that the path to a peer loses packets without a queue.
//
// Turns assume that one reply fills the uplink, so that a second would only delay it. A lossy path carries much less,
// and without a queue it delays no other. Its peer therefore needs no turn, and holds up no other peer.
func (s *Scheduler) NoteLoss(p *Peer) {
	known := s.isLossy(p)
	p.lossyUntil = s.now.Add(lossyTime)
	if known {
		return
	}

	for _, r := range p.replies {
		if r.share != nil {
			s.uplink.Detach(s.now, r.share)
		}
	}
	if p.protocol == Swarm {
		s.Review() // for its larger allowance
	}
}

// isLossy reports whether the path to the peer, and not the uplink or the user's limit, sets the pace of its replies.
func (s *Scheduler) isLossy(p *Peer) bool { return s.now.Before(p.lossyUntil) && !s.o.Limit.Limited() }
