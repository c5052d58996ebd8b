package upload

import (
	"math"
	"slices"
	"time"
)

// incomeTime is how long bytes received from a peer count in its favour.
const incomeTime = 20 * time.Second

// Client is the swarm protocol's side of one peer. The scheduler decides; the client tells the peer.
type Client interface {
	// Interested reports whether the peer lacks something that is here.
	Interested() bool
	// Serve takes a turn. It must call Scheduler.Begin with a queue that is not empty.
	Serve()
	// Allow tells the peer how many bytes it may request. Zero chokes it.
	Allow(size int)
	// Refuse turns down all queued requests of a choked peer.
	Refuse()
	// Invite tells the peer that a request would be served at once.
	Invite()
}

// PeerState is a peer's choke state.
type PeerState uint8

// The states of a peer.
const (
	Choked  PeerState = iota // may not request
	Waiting                  // unchoked, and still owed a turn
	Served                   // unchoked, and owed nothing
)

// Peer is a receiver of uploads.
type Peer struct {
	Near bool          // exempt from the upload limit
	RTT  time.Duration // 0 if unknown

	protocol Protocol
	serve    func() // takes a turn
	client   Client // nil over bitswap
	state    PeerState
	choke    choke
	invites  invites
	income   income

	queues    []*Queue
	queued    int64    // bytes in all queues
	replies   []*Reply // oldest first
	pipeline  pipeline
	lastTurn  time.Time
	acked     bool // it has acknowledged a reply
	lostInRow int  // replies

	lossyUntil time.Time // see Scheduler.NoteLoss
	solitary   bool      // see Scheduler.markSolitary
}

// choke is the result of the rotations for one peer.
type choke struct {
	allowance    int       // bytes it may request
	unchokedAt   time.Time // when it last left Choked
	renewedAt    time.Time // when its current holdTime began
	waitingSince time.Time // when a rotation first found it with requests and no reply; or zero
}

// Add registers a peer of the swarm protocol.
func (s *Scheduler) Add(c Client) *Peer {
	return s.add(&Peer{protocol: Swarm, serve: c.Serve, client: c})
}

// AddBitswap registers a bitswap peer. serve takes its turns, as Client.Serve does.
func (s *Scheduler) AddBitswap(serve func()) *Peer {
	return s.add(&Peer{protocol: Bitswap, serve: serve})
}

func (s *Scheduler) add(p *Peer) *Peer {
	p.state, p.choke.allowance = Served, AllowStart
	s.peers = append(s.peers, p)
	return p
}

// Remove forgets a peer and its replies. Written must not be called for these any more.
func (s *Scheduler) Remove(p *Peer) {
	s.peers = slices.DeleteFunc(s.peers, func(o *Peer) bool { return o == p })
	for _, r := range slices.Clone(p.replies) {
		if !r.writeEnded {
			s.becomeWritten(r)
		}
		s.finish(r)
	}
}

// State returns the peer's state.
func (p *Peer) State() PeerState { return p.state }

// SetPathDepth sets how many replies are written at a time. With 0, the duration of the writes decides.
func (p *Peer) SetPathDepth(depth int) { p.pipeline.path = depth }

// IsReceiving reports whether a reply is on its way to the peer.
func (p *Peer) IsReceiving() bool {
	return slices.ContainsFunc(p.replies, func(r *Reply) bool { return r.state != Lost })
}

// Queued returns how many requested bytes wait for a turn.
func (p *Peer) Queued() int { return int(min(p.queued, math.MaxInt)) }

func (p *Peer) becomeChoked() { p.state, p.choke.allowance = Choked, 0 }

// becomeUnchoked grants or renews an allowance.
func (p *Peer) becomeUnchoked(now time.Time, allowance int) {
	p.choke.allowance = allowance
	switch {
	case p.state == Choked:
		p.state, p.choke.unchokedAt, p.choke.renewedAt = Waiting, now, now
		if p.lastTurn.Equal(now) {
			p.state = Served
		}
	case now.Sub(p.choke.renewedAt) >= holdTime:
		p.choke.renewedAt = now
	}
}

// becomeServed records a turn. A choked peer, which still gets nodes and small DAGs, stays choked.
func (p *Peer) becomeServed(now time.Time) {
	p.lastTurn = now
	if p.state == Waiting {
		p.state = Served
	}
}

func (p *Peer) hasRequests() bool { return p.queued > 0 }

func (p *Peer) isInterested() bool { return p.protocol == Swarm && p.client.Interested() }

func (p *Peer) isActive() bool { return p.queued > 0 || len(p.replies) > 0 }

// writes returns how many replies to the peer are being written.
func (p *Peer) writes() (n int) {
	for _, r := range p.replies {
		if !r.writeEnded {
			n++
		}
	}
	return n
}

// wantsLittle reports whether the peer waits only for small DAGs. A few small leaves of a large
// DAG do not qualify.
func (p *Peer) wantsLittle() bool {
	return p.queued <= smallSize && !slices.ContainsFunc(p.queues, func(q *Queue) bool { return q.Len() > 0 && !q.isSmall() })
}

// unshared returns how many leaves the peer was lately the first to get and has not passed on.
func (p *Peer) unshared(now time.Time) (n int) {
	for _, q := range p.queues {
		n += q.unshared(now)
	}
	return n
}

// Earn credits the peer with size bytes that it has sent us.
func (p *Peer) Earn(now time.Time, size int) {
	p.income = income{p.income.at(now) + float64(size), now}
}

// income is a count of bytes that fades to zero over incomeTime.
type income struct {
	size float64
	asOf time.Time
}

func (i income) at(now time.Time) float64 {
	return i.size * max(0, 1-now.Sub(i.asOf).Seconds()/incomeTime.Seconds())
}
