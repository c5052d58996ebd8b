package fabric

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
)

// lossLight is the highest loss rate at which an ideal sender's dials and retransmissions are assumed to arrive. At
// most one packet in a hundred would be lost twice.
const lossLight = 0.1

// ideal is a sender that knows its path's rate from the first byte. It overflows no queue and no policer, and a random
// loss delays a segment without slowing the others.
type ideal struct{ c *conn }

func (s ideal) ready(time.Time) bool {
	c := s.c
	return len(c.queue) > 0 && c.flight+c.unacked < c.nic.flightMax(c.remote.nic)
}

func (s ideal) take(time.Time) (segment, bool) {
	if len(s.c.queue) == 0 {
		return segment{}, false
	}
	return s.c.dequeue(frameSize, 1), true
}

func (s ideal) cross(g *lastmile.Gate, seg segment, now time.Time) (segment, time.Time) {
	return seg, g.Wait(now, seg.try.size)
}

func (s ideal) suffer(seg segment, due time.Time) (segment, time.Time) {
	c := s.c
	if p := c.nic.line.LossTo(c.remote.nic.line); p > 0 && p < 1 { // total loss is a cut
		due = s.retransmit(seg.try.packets(), p, due)
	}
	return seg, due
}

func (s ideal) land(seg segment, now time.Time) { s.c.deliver(seg, now) }

// retransmit returns the arrival time of the last of n packets, which would arrive at due but are each lost with
// probability p. A connection that gets nothing through for KeepAlive ends.
func (s ideal) retransmit(n int, p float64, due time.Time) time.Time {
	c := s.c
	f, to := c.nic.f, c.remote.nic
	n = f.lost(n, p)
	if n == 0 {
		return due
	}
	c.nic.traffic.Lost += int64(n)

	// The first retransmission costs a round trip. Under heavy loss it may be lost too, and each further attempt waits
	// for a timeout that doubles.
	wait := f.delay(c.nic, to) + f.delay(to, c.nic) // to notice the loss and resend
	for timeout := max(wait, timeoutMin); p > lossLight; timeout *= 2 {
		n = f.lost(n, p)
		if n == 0 {
			break
		}
		c.nic.traffic.Lost += int64(n)
		wait += timeout
		if wait > f.o.KeepAlive {
			f.at(due.Add(f.o.KeepAlive), func(time.Time) {
				if c.nic.line.LossTo(to.line) > lossLight {
					c.end(errTimeout)
					c.remote.end(errTimeout)
				}
			})
			return due.Add(f.o.KeepAlive) // if the link has recovered
		}
	}
	return due.Add(wait)
}

// lost draws how many of n packets are lost, each with probability p.
func (f *Fabric) lost(n int, p float64) (lost int) {
	for range n {
		if f.rng.Float64() < p {
			lost++
		}
	}
	return lost
}
