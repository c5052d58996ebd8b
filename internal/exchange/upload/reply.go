package upload

import (
	"cmp"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
)

// A reply to a peer that has never acknowledged one is lost after newcomerTime plus twice its expected duration.
const newcomerTime = 500 * time.Millisecond

// Any reply is lost after replyTimeMin plus its duration at replyRateMin, in bytes/s. A peer that reads more slowly
// thus cannot hold up the others.
const (
	replyTimeMin = 2 * time.Second
	replyRateMin = 64 << 10
)

// repliesMax is how many replies to a peer await an acknowledgement, which it may never send. It is four times the
// number that fills the largest allowance.
const repliesMax = 4 * flow.WindowMax / Quantum

// ReplyState is how far a reply has come.
type ReplyState uint8

// The states of a reply.
const (
	Writing ReplyState = iota // handed to the driver
	Written                   // taken by the stream
	Arrived                   // acknowledged in full
	Lost                      // given up; no longer counts against the uplink
)

// Reply is a batch of leaves, or the nodes of a DAG, on its way to a peer.
type Reply struct {
	queue      *Queue
	state      ReplyState
	writeEnded bool // its memory is free again, which Arrived and Lost do not imply
	begun      time.Time
	size       int // bytes of leaves, which are read whole
	offsets    []int
	questions  []any
	describes  bool
	travels    int         // bytes that the upload limit has been charged
	slice      Slice       // zero unless it answers a pull
	stuck      int         // the same, if it timed out unwritten
	unacked    []int       // once the write has ended, updated only when the first of them is acknowledged
	share      *flow.Reply // of the uplink; nil if it bypasses that
	timeout    alarm.Alarm
}

// State returns the reply's state.
func (r *Reply) State() ReplyState { return r.state }

// Leaves returns the leaves that are not acknowledged yet.
func (r *Reply) Leaves() []int { return slices.Clone(r.unacked) }

// Offsets returns the first byte to send of each leaf that the reply began with.
func (r *Reply) Offsets() []int { return r.offsets }

// Questions returns for each of those leaves what AddPatch or AddDescription was given, or nil.
func (r *Reply) Questions() []any { return r.questions }

// Describes reports whether the reply has descriptions in place of leaves.
func (r *Reply) Describes() bool { return r.describes }

// Slice returns the part of its one leaf that the reply carries, if it answers a pull.
func (r *Reply) Slice() (_ Slice, ok bool) { return r.slice, r.slice.End > 0 }

// BeginNodes returns a reply for the nodes of a DAG, which wait for no turn.
func (s *Scheduler) BeginNodes(q *Queue) *Reply {
	q.peer.endTurn(s.now)
	return s.begin(q, nil, 0)
}

func (s *Scheduler) begin(q *Queue, leaves []int, size int) *Reply {
	p := q.peer
	if k := slices.IndexFunc(p.replies, func(r *Reply) bool { return r.writeEnded }); k >= 0 && len(p.replies) >= repliesMax {
		s.finish(p.replies[k])
	}
	r := &Reply{queue: q, state: Writing, begun: s.now, size: size, unacked: leaves}
	r.timeout.Fire = func() { s.expire(r) }
	s.alarms.Set(&r.timeout, s.now.Add(s.timeout(p, size)))
	p.replies = append(p.replies, r)
	p.lastTurn = s.now
	s.writing += size
	return r
}

// timeout returns how long a reply may hold the uplink. Newcomers get less, because many of them may
// never read their replies.
func (s *Scheduler) timeout(p *Peer, size int) time.Duration {
	long := max(replyTimeMin, 2*p.RTT) + time.Duration(size)*time.Second/replyRateMin
	if p.acked || s.o.Limit.Limited() {
		return long
	}
	if p.protocol == Bitswap {
		return 2 * newcomerTime // only the write is awaited
	}
	rate := cmp.Or(s.uplink.Rate(), flow.RateUnknown)
	return min(max(newcomerTime, min(p.RTT, replyTimeMin))+time.Duration(2*float64(size)/rate*float64(time.Second)), long)
}

func (s *Scheduler) expire(r *Reply) {
	p := r.queue.peer
	if p.protocol == Bitswap && r.writeEnded { // it owes no acknowledgement
		p.acked = false
		s.finish(r)
		return
	}
	if !r.writeEnded {
		r.stuck = r.size
		s.stuck += r.size
	}
	p.lostInRow++

	// The crowd must not wait for a peer that has fallen silent. One timeout is usual, and more are for newcomers and on a
	// slow uplink.
	seemsSilent := p.acked && p.lostInRow >= flow.DepthMin && s.uplink.Rate() > 2*replyRateMin
	if _, isSlice := r.Slice(); isSlice && seemsSilent {
		for _, leaf := range r.unacked {
			s.reclaimFirstCopy(r.queue, leaf)
		}
	}
	s.becomeLost(r)
}

// Written ends the write of a reply. missing lists the leaves that were left out.
func (s *Scheduler) Written(r *Reply, missing []int, failed bool) {
	p := r.queue.peer
	s.becomeWritten(r)
	allowed := time.Duration(max(1, r.size/Quantum)) * slowTime
	if p.protocol == Swarm { // a bitswap peer may time each message
		// The write has shared the link with the others, and may have waited a round trip for its stream's credit. On a long
		// path, that wait calls for more writes at a time, not for fewer.
		allowed = allowed*time.Duration(p.pipeline.depth()) + min(p.RTT, slowTime)
	}
	p.pipeline.wrote(s.now.Sub(r.begun) > allowed)
	r.unacked = slices.DeleteFunc(r.unacked, func(leaf int) bool { return slices.Contains(missing, leaf) })
	switch {
	case failed || r.describes || len(r.unacked) == 0:
		s.finish(r)
	case p.protocol == Bitswap && (!p.acked || r.share == nil || r.state == Lost):
		s.assumeArrived(r)
	}
}

// Travelled corrects the upload limit by the bytes that a reply has had on the wire.
func (s *Scheduler) Travelled(r *Reply, size int) {
	if !r.queue.peer.Near {
		s.o.Limit.Correct(s.now, size-r.travels)
	}
}

// assumeArrived takes the end of a write for the reply's arrival. Only a write that had to wait
// says anything about the uplink's rate: the others went into a buffer.
func (s *Scheduler) assumeArrived(r *Reply) {
	if r.share != nil && s.now.Sub(r.begun) <= quickTime {
		s.uplink.Lost(s.now, r.share)
		r.share = nil
	}
	s.becomeArrived(r, 0)
}

// Acknowledge settles a queue's replies after its peer has announced leaves. has reports whether
// the peer has a leaf, and rtt is the round trip to it.
func (s *Scheduler) Acknowledge(q *Queue, has func(leaf int) bool, rtt time.Duration) {
	for _, r := range slices.Clone(q.peer.replies) {
		if r.queue != q || len(r.unacked) == 0 {
			continue
		}
		r.dropAcknowledged(has)
		if len(r.unacked) == 0 {
			q.peer.acked = true
			s.becomeArrived(r, rtt)
		}
	}
}

// dropAcknowledged updates r.unacked. After the write only the reply's completion matters, so it stops at the first leaf
// that the peer lacks. A look at every leaf in flight would make each acknowledgement of a few small ones expensive.
func (r *Reply) dropAcknowledged(has func(leaf int) bool) {
	if !r.writeEnded {
		r.unacked = slices.DeleteFunc(r.unacked, has)
		return
	}
	for len(r.unacked) > 0 && has(r.unacked[0]) {
		r.unacked = r.unacked[1:]
	}
}

// Confirm records that a bitswap peer has cancelled the last block of a reply, and so has all of
// it. Its later replies count against the uplink until it does so again.
func (s *Scheduler) Confirm(r *Reply, rtt time.Duration) {
	p := r.queue.peer
	p.acked = true
	r.unacked = nil
	if r.state == Written { // an earlier cancel cannot be a receipt, and none will follow it
		s.becomeArrived(r, rtt)
	}
}

func (s *Scheduler) becomeWritten(r *Reply) {
	r.writeEnded = true
	s.writing -= r.size
	s.stuck -= r.stuck
	if r.state == Writing {
		r.state = Written
	}
}

func (s *Scheduler) becomeArrived(r *Reply, rtt time.Duration) {
	p := r.queue.peer
	r.state = Arrived
	if r.share != nil { // even if it was Lost: that is how a slow uplink gets measured
		s.uplink.Arrived(s.now, r.share, rtt, s.hasRequests())
	}
	p.lostInRow = 0
	p.pipeline.delivered(r.size, s.now.Sub(r.begun)-rtt)
	if r.writeEnded {
		s.finish(r)
	}
}

// becomeLost frees the uplink of a reply, unless that has arrived.
func (s *Scheduler) becomeLost(r *Reply) {
	if r.state == Arrived {
		return
	}
	r.state = Lost
	if r.share != nil {
		s.uplink.Lost(s.now, r.share)
	}
}

// finish forgets a reply.
func (s *Scheduler) finish(r *Reply) {
	p := r.queue.peer
	s.alarms.Stop(&r.timeout)
	s.becomeLost(r)
	p.replies = slices.DeleteFunc(p.replies, func(o *Reply) bool { return o == r })
}
