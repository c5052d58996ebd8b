// Package upload schedules the uplink for both protocols: how much peers may request, whose turn it is, and which blocks
// or slices a turn carries. It knows no wire format and reads no clock. Read upload.go first, then queue.go.
//
// No peer is choked. Peers that give to us get their turns sooner.
//
// A Reply counts against the uplink until the receiver acknowledges it, because a finished write
// only shows that a buffer accepted it:
//
//	Writing ──→ Written ──→ Arrived
//	               │           ↑ acknowledged late
//	       timeout └──→ Lost ──┘
//
// The acknowledgement or the timeout may also overtake the end of the write.
//
// Bitswap has no acknowledgement, but boxo and p2pnode cancel a want once its block arrives, and
// that serves as one. For a peer that has not been seen to do so, the end of the write counts instead.
//
// Invariants, which Scheduler.Check verifies:
//  1. A reply that is Writing or Written has a running timeout.
//  2. The totals of queued and unwritten bytes equal the sums of their parts.
//
// The choice of leaves follows BEP 16 of BitTorrent (super-seeding).
package upload

import (
	"cmp"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
)

// smallSize is the size in bytes up to which a DAG skips the queue: a small file should not wait
// behind large ones.
const smallSize = 64 << 10

// giverWeight is how many turns a peer that gives to us gets for each of another's. BitTorrent's slots have that ratio.
const giverWeight = 4

// Protocol is the protocol over which a peer is served.
type Protocol uint8

// The protocols.
const (
	Swarm   Protocol = iota
	Bitswap          // cannot limit or redirect requests, and need not acknowledge
)

// Options tunes a Scheduler. The zero value works.
type Options struct {
	Limit          *flow.UploadLimit // default none
	WritingSizeMax int               // bytes of replies that may be unwritten at a time; default 64 MiB
}

// Scheduler shares one uplink among the peers of both protocols. For every event the engine calls Advance, reports the
// event, rings its alarms, and calls Run. It is not safe for concurrent use.
type Scheduler struct {
	o      Options
	alarms *alarm.Alarms
	now    time.Time
	peers  []*Peer // oldest first

	uplink  flow.Uplink
	brake   flow.Brake
	writing int // bytes of unwritten replies
	stuck   int // the part of those that has timed out

	review                  alarm.Alarm // of the allowances
	uplinkReady, limitReady alarm.Alarm
}

// New returns a scheduler without peers, which sets its timers among the machine's alarms.
func New(alarms *alarm.Alarms, o Options) *Scheduler {
	if o.WritingSizeMax <= 0 {
		o.WritingSizeMax = 64 << 20
	}
	o.Limit = cmp.Or(o.Limit, new(flow.UploadLimit))
	s := &Scheduler{o: o, alarms: alarms, uplinkReady: wake(), limitReady: wake()}
	s.review.Fire = s.Review
	return s
}

// wake returns an alarm that only causes a step, and with it a Run.
func wake() alarm.Alarm { return alarm.Alarm{Fire: func() {}} }

// BrakeRate returns how many bytes/s the driver may write to the uplink, or 0 for no limit.
func (s *Scheduler) BrakeRate() float64 { return s.brake.Rate(s.now) }

// Measured takes the delay of the queue before the uplink. It returns false when that has just
// turned out not to be of our making.
func (s *Scheduler) Measured(queue time.Duration) (ours bool) {
	was := s.brake.State()
	s.brake.Observe(s.now, queue, s.uplink.Rate(), s.writing > s.stuck)
	return was != flow.Engaged || s.brake.State() != flow.Competing
}

// Advance sets the time. It never goes backwards.
func (s *Scheduler) Advance(now time.Time) { s.now = now }

// Run hands out turns while the uplink has room.
func (s *Scheduler) Run() {
	for p := s.next(); p != nil; p = s.next() {
		p.serve()
	}
}

// next returns the peer whose turn it is, or nil if no reply may begin.
func (s *Scheduler) next() (next *Peer) {
	for _, p := range s.peers {
		if p.hasRequests() && s.mayReply(p) && (next == nil || s.before(p, next)) {
			next = p
		}
	}
	return next
}

// before reports whether a's turn comes before b's. Peers that lose replies come last.
func (s *Scheduler) before(a, b *Peer) bool {
	return cmp.Or(a.lostInRow-b.lostInRow, cmp.Compare(s.claim(b), s.claim(a))) < 0
}

// claim returns a peer's claim to the next turn: the seconds since its last, which count more if it gives to us.
func (s *Scheduler) claim(p *Peer) float64 {
	waited := s.now.Sub(p.turnEndedAt).Seconds()
	if s.now.Before(p.givesUntil) {
		return giverWeight * waited
	}
	return waited
}

// spendTurn charges a reply to its peer's turn, which as a rule ends with it. But beside bitswap peers a turn of slices is
// as large as theirs. Otherwise no reader would complete a leaf for seconds, and boxo would settle on the seed for all.
func (s *Scheduler) spendTurn(p *Peer, r *Reply) {
	usesBitswap := func(o *Peer) bool {
		return o.protocol == Bitswap && (o.isActive() || s.now.Sub(o.lastTurn) < replyTimeMin)
	}
	p.turnSize += r.size
	if slice, isSlice := r.Slice(); !isSlice || p.turnSize >= max(Quantum, slice.Size) || !s.anyBut(p, usesBitswap) {
		p.endTurn(s.now)
	}
}

// mayReply reports whether a reply to the peer may begin now.
func (s *Scheduler) mayReply(p *Peer) bool {
	if p.writes() >= p.pipeline.depth() || !s.hasMemory(p) {
		return false
	}
	if !p.Near && !s.await(&s.limitReady, s.o.Limit.Ready(s.now)) {
		return false
	}
	if p.wantsLittle() || s.bypassesUplink(p) || s.isAlone(p) {
		return true
	}
	if p.awaitsSlices() {
		return false
	}
	if s.needsNoTurn(p) {
		return true
	}
	at := s.uplink.Ready(s.now)
	return !at.IsZero() && s.await(&s.uplinkReady, at)
}

// hasMemory reports whether another reply may be read from the store. Stuck writes count only against peers that
// have one, or peers that never read would lock all others out. The driver's write deadline ends them.
func (s *Scheduler) hasMemory(p *Peer) bool {
	if p.lostInRow > 0 {
		return s.writing < s.o.WritingSizeMax
	}
	return s.writing-s.stuck < s.o.WritingSizeMax
}

// await reports whether the time has come, and otherwise sets the alarm for it.
func (s *Scheduler) await(a *alarm.Alarm, at time.Time) bool {
	if at.After(s.now) {
		s.alarms.Set(a, at)
	}
	return !at.After(s.now)
}

// bypassesUplink reports whether replies to the peer delay no other peer: it takes them at once, or it is exempt
// from a limit that holds the others back.
func (s *Scheduler) bypassesUplink(p *Peer) bool {
	exempt := p.Near && s.o.Limit.Limited()
	return exempt || p.pipeline.isQuick()
}

// isAlone reports whether no other peer uses the uplink or is likely to soon.
func (s *Scheduler) isAlone(p *Peer) bool {
	return !s.anyBut(p, (*Peer).isActive) && !s.anyBut(p, (*Peer).isInterested)
}

// isCrowded reports whether other peers compete with p. Under a limit, near peers compete with none.
func (s *Scheduler) isCrowded(p *Peer) bool {
	if !s.o.Limit.Limited() {
		return s.anyBut(p, (*Peer).hasRequests)
	}
	return !p.Near && s.anyBut(p, func(o *Peer) bool { return !o.Near && o.hasRequests() })
}

func (s *Scheduler) hasRequests() bool { return slices.ContainsFunc(s.peers, (*Peer).hasRequests) }

// anyBut reports whether f holds for a peer other than p.
func (s *Scheduler) anyBut(p *Peer, f func(*Peer) bool) bool {
	return slices.ContainsFunc(s.peers, func(o *Peer) bool { return o != p && f(o) })
}
