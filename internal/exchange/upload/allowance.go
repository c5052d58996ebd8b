package upload

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"
)

// Allowances: how many bytes a peer may have requested at a time. A peer that is alone may fill any window.
const (
	AllowStart  = 1 << 20   // until it is told otherwise
	allowCrowd  = 512 << 10 // when several peers are interested
	allowNoTurn = 4 << 20   // the same for a peer that needs no turn, whose connections must all be kept busy
)

const (
	// WaitMax is how long a requester waits for a byte from a peer that keeps saying it is alive.
	WaitMax = 15 * time.Second
	// turnWaitMax is how long a requester is kept waiting for a turn. It leaves the answer time to arrive.
	turnWaitMax = WaitMax * 2 / 3
	// reviewPeriod is how often allowances are reviewed, and waiting peers hear that they are not forgotten.
	reviewPeriod = 500 * time.Millisecond
)

// Requested tells the scheduler that a peer has sent requests, accepted or not.
func (s *Scheduler) Requested() {
	if !s.review.IsSet() {
		s.alarms.Set(&s.review, s.now.Add(reviewPeriod))
	}
}

// Restocked tells the scheduler that new leaves are here, which may interest more peers.
func (s *Scheduler) Restocked() {
	if !s.review.IsSet() {
		s.Review()
	}
}

// Review sets the allowances of the interested peers. It repeats itself while there are any.
func (s *Scheduler) Review() {
	interested := slices.DeleteFunc(slices.Clone(s.peers), func(p *Peer) bool { return !p.isInterested() })
	s.markSolitary(interested)
	if len(interested) == 0 {
		s.alarms.Stop(&s.review)
		return
	}

	for _, p := range interested {
		switch {
		case len(interested) == 1:
			s.allow(p, flow.WindowMax)
		case s.needsNoTurn(p):
			s.allow(p, allowNoTurn)
		default:
			s.allow(p, allowCrowd)
		}
		s.refuseOverdue(p)
	}
	s.alarms.Set(&s.review, s.now.Add(reviewPeriod))
}

// refuseOverdue returns the requests of a peer whose turn is late, as on a slow uplink. The peer asks again and keeps
// its place. Left waiting, it would take this node for stalled.
func (s *Scheduler) refuseOverdue(p *Peer) {
	switch {
	case !p.hasRequests() || len(p.replies) > 0:
		p.waitingSince = time.Time{}
	case !p.waitingSince.After(p.lastTurn):
		p.waitingSince = s.now
	case s.now.Sub(p.waitingSince) >= turnWaitMax:
		p.waitingSince = time.Time{}
		p.client.Refuse()
	}
}

// allow sets a peer's allowance, and tells the peer if that is news or a keepalive is due.
func (s *Scheduler) allow(p *Peer, size int) {
	keepaliveDue := p.hasRequests() && min(s.now.Sub(p.lastTurn), s.now.Sub(p.allowedAt)) >= 2*reviewPeriod
	if size != p.allowance || keepaliveDue {
		p.client.Allow(size)
		p.allowance, p.allowedAt = size, s.now
	}
}
