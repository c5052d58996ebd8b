package upload

import (
	"math"
	"slices"
	"time"
)

// Client is the swarm protocol's side of one peer. The scheduler decides; the client tells the peer.
type Client interface {
	// Interested reports whether the peer lacks something that is here.
	Interested() bool
	// Serve takes a turn. It must call Scheduler.Begin with a queue that is not empty.
	Serve()
	// Allow tells the peer how many bytes it may request.
	Allow(size int)
	// Refuse turns down all queued requests, which the peer may repeat.
	Refuse()
}

// Peer is a receiver of uploads.
type Peer struct {
	Near bool          // exempt from the upload limit
	RTT  time.Duration // 0 if unknown

	protocol Protocol
	serve    func() // takes a turn
	client   Client // nil over bitswap

	allowance    int       // bytes that it may request
	allowedAt    time.Time // when it was last told so
	waitingSince time.Time // when a review first found it with requests and no reply; or zero

	queues      []*Queue
	queued      int64    // bytes in all queues
	questions   int      // see Questions
	replies     []*Reply // oldest first
	pipeline    pipeline
	extraSlices int       // see awaitsSlices
	lastTurn    time.Time // when it was last served
	turnEndedAt time.Time
	turnSize    int  // bytes since then
	acked       bool // it has acknowledged a reply
	lostInRow   int  // replies

	givesUntil  time.Time // see Earn
	hoardsUntil time.Time // see Scheduler.noteFirstCopy
	lossyUntil  time.Time // see Scheduler.NoteLoss
	solitary    bool      // see Scheduler.markSolitary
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
	p.allowance = AllowStart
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

// SetPathDepth sets how many replies are written at a time. With 0, the duration of the writes decides.
func (p *Peer) SetPathDepth(depth int) { p.pipeline.path = depth }

// IsReceiving reports whether a reply is on its way to the peer.
func (p *Peer) IsReceiving() bool {
	return slices.ContainsFunc(p.replies, func(r *Reply) bool { return r.state != Lost })
}

// Queued returns how many requested bytes wait for a turn.
func (p *Peer) Queued() int { return int(min(p.queued, math.MaxInt)) }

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

// Earn records that the peer has sent us new bytes, for which its turns come sooner for a while.
func (p *Peer) Earn(now time.Time) { p.givesUntil = now.Add(unsharedTime) }

func (p *Peer) endTurn(now time.Time) { p.turnEndedAt, p.turnSize = now, 0 }
