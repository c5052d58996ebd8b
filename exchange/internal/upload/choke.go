package upload

import (
	"cmp"
	"slices"
	"time"
)

// Allowances: how many bytes a peer may have requested at a time.
const (
	AllowStart  = 1 << 20   // until it is told otherwise
	allowCrowd  = 512 << 10 // when several peers are interested
	allowNoTurn = 4 << 20   // the same for a peer that needs no turn, whose connections must all be kept busy
	allowAlone  = 16 << 20
)

const (
	// WaitMax is how long a requester waits for a byte from a peer that keeps saying it is alive.
	WaitMax = 15 * time.Second
	// turnWaitMax is how long a requester is kept waiting for a turn. It leaves the answer time to arrive.
	turnWaitMax = WaitMax * 2 / 3
	// keepalivePeriod is how often a peer with queued requests hears that it is not forgotten.
	keepalivePeriod = time.Second

	// unchokedMin is how many peers are unchoked while they keep the uplink busy. Few are better
	// than many: the sooner a peer has a whole leaf, the sooner it can pass it on.
	unchokedMin = 6
	// optimisticCount is how many of these are chosen regardless of their uploads to us.
	optimisticCount = 2
	// holdTime is how long an unchoked peer keeps its slot.
	holdTime       = time.Second
	rotationPeriod = 500 * time.Millisecond
	idlePeriod     = 100 * time.Millisecond // between rotations while nothing is requested
)

// Requested tells the scheduler that a peer has sent requests, accepted or not.
func (s *Scheduler) Requested() {
	if !s.rotation.IsSet() {
		s.machines[Swarm].Set(&s.rotation, s.now.Add(rotationPeriod))
	}
}

// Restocked tells the scheduler that new leaves are here, which may interest choked peers.
func (s *Scheduler) Restocked() {
	if !s.rotation.IsSet() {
		s.Rotate()
	}
}

// Rotate decides which interested peers are unchoked. It repeats itself while there are any.
func (s *Scheduler) Rotate() {
	s.rotatedAt = s.now
	interested := filter(s.peers, (*Peer).isInterested)
	s.markSolitary(interested)
	if len(interested) == 0 {
		s.machines[Swarm].Stop(&s.rotation)
		return
	}

	// An idle uplink shows that the unchoked peers request too little, so the slots double. Otherwise they shrink.
	idle := s.isIdle()
	if idle {
		s.unchokeCount = max(unchokedMin, min(2*s.unchokeCount, len(interested)))
	} else {
		s.unchokeCount = max(unchokedMin, s.unchokeCount*3/4)
	}

	// Choose the peers. Near ones under a tight limit have slots of their own, and those that need no turn need none.
	chosen := make(map[*Peer]bool, s.unchokeCount)
	if turns := s.o.Pace.Turns(turnWaitMax); turns < s.unchokeCount {
		// Unchoke no more peers than the limit can serve before they give up on us.
		s.elect(filter(interested, func(p *Peer) bool { return !p.Near }), chosen, turns)
		s.elect(filter(interested, func(p *Peer) bool { return p.Near }), chosen, len(chosen)+s.unchokeCount)
	} else {
		for _, p := range filter(interested, s.needsNoTurn) {
			chosen[p] = true
		}
		s.elect(filter(interested, func(p *Peer) bool { return !chosen[p] }), chosen, len(chosen)+s.unchokeCount)
	}

	for _, p := range interested {
		switch {
		case !chosen[p]:
			s.allow(p, 0)
		case len(interested) > 1 && s.needsNoTurn(p):
			s.allow(p, allowNoTurn)
		case len(interested) > 1:
			s.allow(p, allowCrowd)
		default:
			s.allow(p, allowAlone)
		}
		s.refuseOverdue(p)
	}

	// While the uplink is idle, the choked peers get their chance sooner.
	period := rotationPeriod
	if idle && len(chosen) < len(interested) {
		period = idlePeriod
	}
	s.machines[Swarm].Set(&s.rotation, s.now.Add(period))
}

// refuseOverdue returns the requests of a peer whose turn is late, as on a slow uplink. The peer asks again and keeps
// its place. Left waiting, it would take this node for stalled.
func (s *Scheduler) refuseOverdue(p *Peer) {
	since := p.choke.waitingSince
	switch {
	case !p.hasRequests() || len(p.replies) > 0:
		p.choke.waitingSince = time.Time{}
	case !since.After(p.lastTurn):
		p.choke.waitingSince = s.now
	case s.now.Sub(since) >= turnWaitMax:
		p.choke.waitingSince = time.Time{}
		p.client.Refuse()
	}
}

// elect adds candidates to chosen until it holds count peers: first those that keep their slot, then those that
// upload most to us, then those that pass leaves on and have waited longest.
func (s *Scheduler) elect(candidates []*Peer, chosen map[*Peer]bool, count int) {
	choose := func(list []*Peer, upTo int) {
		for _, p := range list {
			if len(chosen) < upTo {
				chosen[p] = true
			}
		}
	}
	if len(chosen)+len(candidates) <= count {
		choose(candidates, count)
		return
	}
	choose(filter(candidates, s.keepsSlot), count)

	// Break ties at random, or every node would serve the same peers.
	s.machines[Swarm].rng.Shuffle(len(candidates), func(i, j int) { candidates[i], candidates[j] = candidates[j], candidates[i] })
	slices.SortStableFunc(candidates, func(a, b *Peer) int { return cmp.Compare(b.income.at(s.now), a.income.at(s.now)) })
	choose(filter(candidates, func(p *Peer) bool { return p.income.at(s.now) > 0 }), count-optimisticCount)

	slices.SortStableFunc(candidates, func(a, b *Peer) int {
		return cmp.Or(cmp.Compare(a.lostInRow, b.lostInRow), cmp.Compare(a.unshared(s.now), b.unshared(s.now)), a.lastTurn.Compare(b.lastTurn))
	})
	choose(candidates, count)
}

// keepsSlot reports whether the peer is within its holdTime, or the limit has delayed its turn.
func (s *Scheduler) keepsSlot(p *Peer) bool {
	if p.state == Waiting && p.hasRequests() && s.o.Pace.Limited() {
		return true
	}
	return p.state != Choked && s.now.Sub(p.choke.renewedAt) < holdTime
}

// allow sets a peer's allowance, and tells the peer if that is news or a keepalive is due.
func (s *Scheduler) allow(p *Peer, size int) {
	keepaliveDue := p.hasRequests() && s.now.Sub(p.lastTurn) >= keepalivePeriod
	if size != p.choke.allowance || keepaliveDue {
		p.client.Allow(size)
	}
	if size > 0 {
		p.becomeUnchoked(s.now, size)
		return
	}
	p.becomeChoked()
	if !p.wantsLittle() {
		p.client.Refuse()
	}
}

func filter(peers []*Peer, keep func(*Peer) bool) (kept []*Peer) {
	for _, p := range peers {
		if keep(p) {
			kept = append(kept, p)
		}
	}
	return kept
}
