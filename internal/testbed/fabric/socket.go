package fabric

import (
	"cmp"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

// socket shows a congested sender to its host as a kernel would. A node's own code can so detect loss, and choose BBR.
type socket struct{ sender *congested }

// OffersSockets reports whether the connections' As method yields a connstats.TCP.
func (t *Transport) OffersSockets() bool { return t.nic.f.o.Congestion }

func (c *conn) As(target any) bool {
	tcp, wanted := target.(*connstats.TCP)
	sender, has := c.sender.(*congested)
	if !wanted || !has {
		return false
	}
	*tcp = socket{sender}
	return true
}

func (k socket) Stats() (connstats.Stats, bool) {
	s := k.sender
	defer s.c.lock().Unlock()
	s.hear(time.Now())
	stats := s.stats
	stats.Window, stats.Received = int64(s.window.size*packetSize), s.c.received
	stats.Acknowledged = stats.Sent
	return stats, s.c.ended == nil
}

func (k socket) DefaultsToBBR() bool { return false }

func (k socket) UseBBR() bool {
	s := k.sender
	defer s.c.lock().Unlock()
	if s.bbr == nil {
		s.bbr = newBBR(s.age(time.Now()), cmp.Or(s.stats.RTT, s.c.roundTrip()), s.window.size)
	}
	return true
}

func (k socket) UseDefault() {
	s := k.sender
	defer s.c.lock().Unlock()
	if s.bbr != nil {
		s.bbr = nil
		s.window.onCurve = false
	}
}

// count adds an acknowledgement to the counters. It smooths the round trip as RFC 6298 does.
func (s *congested) count(a ack) {
	t := &s.stats
	if t.Sent == 0 {
		t.RTT, t.MinRTT = s.rtt, s.rtt
	}
	t.Sent += int64(a.size)
	t.MinRTT = min(t.MinRTT, s.rtt)
	t.Jitter += ((s.rtt - t.RTT).Abs() - t.Jitter) / 4
	t.RTT += (s.rtt - t.RTT) / 8
}
