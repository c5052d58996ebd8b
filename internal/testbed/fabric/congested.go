package fabric

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
)

// congested is a sender with a congestion window, which learns its path's rate from losses.
//
// A segment travels as a whole, with a count of the bytes that were dropped. Its acknowledgement reports what has
// arrived, and every loss before that, as with SACK and RACK. The lost packets are then sent again, and the segment is
// delivered with the last of them. A loss that no later arrival reveals takes a timeout.
//
// Acknowledgements are no events, since most find the sender idle: they are applied when it next wants to send.
type congested struct {
	c      *conn
	window cubic
	bbr    *bbr // sets the window in place of CUBIC; nil unless the host has asked for it
	stats  connstats.Stats
	flight int // bytes that are neither acknowledged nor known to be lost, with headers

	rtt      time.Duration // the last one measured
	lastSent time.Duration // since the fabric was made
	shrunk   time.Duration // when the window last shrank; segments sent until then do not change it again

	acks    []ack     // on their way back, in order
	alarmed bool      // whether an event awaits the first of them, or the end of a pause for pacing
	missing []segment // have lost packets, which no acknowledgement reports yet
	resend  []segment // have lost packets, which wait for the window
}

// ack is an acknowledgement of one attempt.
type ack struct {
	at      time.Duration // when it reaches the sender
	began   time.Duration // when the attempt did
	size    int           // bytes that have arrived
	missing []segment
}

func newCongested(c *conn) *congested {
	return &congested{c: c, window: newCubic(), shrunk: -1}
}

// age converts a time to the fabric's age, which takes a third of the memory.
func (s *congested) age(t time.Time) time.Duration { return t.Sub(s.c.nic.f.began) }

// timeout returns how long the sender waits for an acknowledgement.
func (s *congested) timeout() time.Duration { return max(2*s.rtt, timeoutMin) }

// part returns the most packets that a segment may have in the present window. A whole segment has a dozen, with which a
// small window could not be kept. Slow start and BBR multiply every error, and so need quarters of the window. Otherwise
// halves give the same rate with fewer events.
func (s *congested) part() int {
	size := int(s.window.size)
	if s.window.size < s.window.threshold || s.bbr != nil {
		return min(max(1, size/4), s.c.nic.packetsMax())
	}
	return min((size+1)/2, s.c.nic.packetsMax())
}

func (s *congested) ready(now time.Time) bool {
	s.hear(now)
	var next int // bytes
	switch {
	case len(s.resend) > 0:
		next = s.resend[0].try.lost
	case len(s.c.queue) > 0:
		next = min(wireSize(s.c.unsent), s.part()*packetWire)
	default:
		if s.bbr != nil {
			s.bbr.starve()
		}
		return false
	}

	if s.bbr != nil && s.bbr.sendAt > s.age(now) {
		s.retryAt(s.bbr.sendAt)
		return false
	}

	// A segment goes if half of it fits, so that the window is kept on average.
	if s.flight == 0 || float64(s.flight+next/2) < s.window.size*packetWire {
		return true
	}
	s.awaitAck()
	return false
}

func (s *congested) take(now time.Time) (seg segment, ok bool) {
	age := s.age(now)
	switch {
	case len(s.resend) > 0:
		seg = s.resend[0]
		s.resend = slices.Delete(s.resend, 0, 1)
		seg.try.size, seg.try.lost = seg.try.lost, 0
	case len(s.c.queue) > 0:
		paused := s.flight == 0 && age-s.lastSent > s.timeout()
		if paused && s.bbr == nil && !s.c.nic.line.StayWarm {
			s.window.idle()
		}
		seg = s.c.dequeue(s.part()*packetSize, len(s.c.queue))
	default:
		return segment{}, false
	}

	seg.try.began, s.lastSent = age, age
	s.flight += seg.try.size
	s.window.use(float64(s.flight) / packetWire)
	if s.bbr != nil {
		s.bbr.pace(age, float64(seg.try.size)/packetWire)
	}
	return seg, true
}

// cross offers the gate each packet. A segment that has lost them all goes on empty, and keeps its place among the others.
func (s *congested) cross(g *lastmile.Gate, seg segment, now time.Time) (segment, time.Time) {
	if g.Rate() == 0 {
		return seg, now
	}
	seg.try = s.sift(seg.try, func(size int) bool {
		_, ok := g.Pass(now, size)
		return ok
	})
	return seg, now.Add(g.Backlog(now))
}

func (s *congested) suffer(seg segment, due time.Time) (segment, time.Time) {
	from, to := s.c.nic, s.c.remote.nic
	if p := from.line.LossTo(to.line); p > 0 && p < 1 { // total loss is a cut
		seg.try = s.sift(seg.try, func(int) bool { return !from.noise.Loses(from.f.rng, from.line, to.line) })
	}
	return seg, due
}

// sift asks for each packet of an attempt whether it survives, and counts the others as lost.
func (s *congested) sift(a attempt, survives func(size int) bool) attempt {
	for rest := a.size; rest > 0; rest -= packetWire {
		size := min(rest, packetWire)
		if !survives(size) {
			a.size -= size
			a.lost += size
			s.c.nic.traffic.Lost++
		}
	}
	return a
}

func (s *congested) land(seg segment, now time.Time) {
	if seg.try.lost > 0 {
		s.missing = append(s.missing, seg)
	}
	if seg.try.size == 0 {
		s.awaitTimeout(seg)
		return
	}

	a := ack{at: s.age(now) + s.wayBack(now), began: seg.try.began, size: seg.try.size, missing: s.missing}
	s.missing = nil
	if n := len(s.acks); n > 0 {
		a.at = max(a.at, s.acks[n-1].at)
	}
	s.acks = append(s.acks, a)
	if len(a.missing) > 0 {
		s.at(a.at, func(now time.Time) { s.c.nic.offer(s.c, now) }) // even an idle sender must send these again
	}

	if seg.try.lost == 0 {
		s.c.deliver(seg, now)
	}
	s.c.nic.offer(s.c, now)
}

// at schedules an event for an age of the fabric.
func (s *congested) at(age time.Duration, do func(now time.Time)) {
	f := s.c.nic.f
	f.at(f.began.Add(age), do)
}

// wayBack returns how long an acknowledgement takes. It takes no room in the queues on its way, but waits in them.
func (s *congested) wayBack(now time.Time) time.Duration {
	f, from, to := s.c.nic.f, s.c.remote.nic, s.c.nic
	exit, entry := f.shared.Between(from.line, to.line)
	delay := f.delay(from, to)
	for _, g := range [...]*lastmile.Gate{&from.gates.Up, exit, entry, &to.gates.Down} {
		delay += g.Backlog(now)
	}
	return delay
}

// hear applies the acknowledgements that have reached the sender. None does while a cut lasts.
func (s *congested) hear(now time.Time) {
	until := s.age(now)
	if silent := s.c.silentSince; !silent.IsZero() {
		until = s.age(silent)
	}
	for len(s.acks) > 0 && s.acks[0].at <= until {
		a := s.acks[0]
		s.acks[0] = ack{}
		s.acks = s.acks[1:]

		s.flight -= a.size
		s.rtt = a.at - a.began
		for _, seg := range a.missing {
			seg.try.stalled = 0
			s.lose(seg, a.at)
		}
		s.count(a)

		acked := float64(a.size) / packetWire
		switch {
		case s.bbr != nil:
			s.window.size = s.bbr.hear(a, s.window.size, float64(s.flight)/packetWire)
		case a.began > s.shrunk:
			s.window.grow(a.at, s.rtt, acked)
		}
	}
}

// lose queues a segment's lost packets again. The window shrinks once for all losses of a round trip.
func (s *congested) lose(seg segment, age time.Duration) {
	s.flight -= seg.try.lost
	s.resend = append(s.resend, seg)
	s.stats.Lost += int64(seg.try.lost)
	if s.bbr == nil && seg.try.began > s.shrunk {
		s.window.shrink()
		s.shrunk = age
	}
}

// awaitAck has a sender with a full window try again at the next acknowledgement. If none is on its way, the next
// landing or the end of the cut wakes it.
func (s *congested) awaitAck() {
	if len(s.acks) > 0 && s.c.silentSince.IsZero() {
		s.retryAt(s.acks[0].at)
	}
}

// retryAt has the sender try again at an age of the fabric, unless it is going to anyway.
func (s *congested) retryAt(age time.Duration) {
	if s.alarmed {
		return
	}
	s.alarmed = true
	s.at(age, func(now time.Time) {
		s.alarmed = false
		s.c.nic.offer(s.c, now)
	})
}

// awaitTimeout sends a segment of which nothing has arrived again, unless an acknowledgement reports its loss first. The
// first timeout is a probe. Each further one doubles the wait and takes the window, and after KeepAlive the connection
// ends.
func (s *congested) awaitTimeout(seg segment) {
	c, keepAlive := s.c, s.c.nic.f.o.KeepAlive
	wait := min(max(s.timeout(), seg.try.stalled), keepAlive/2)
	s.at(seg.try.began+wait, func(now time.Time) {
		i := slices.IndexFunc(s.missing, func(m segment) bool { return m.seq == seg.seq && m.try == seg.try })
		if i < 0 {
			return
		}
		s.missing = slices.Delete(s.missing, i, i+1)

		probe := seg.try.stalled == 0
		seg.try.stalled += wait
		if seg.try.stalled > keepAlive {
			c.end(errTimeout)
			c.remote.end(errTimeout)
			return
		}

		s.hear(now)
		s.lose(seg, s.age(now))
		if !probe {
			s.window.restart(1)
		}
		c.nic.offer(c, now)
	})
}
