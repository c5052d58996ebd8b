package relayservice

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
)

// Stats are the counters of a relay. All but the first two run from its start.
type Stats struct {
	Reservations       int   // held now
	Circuits           int   // open now
	CircuitsOpened     int64 // established
	Bytes              int64 // forwarded, each counted once
	ReservationsDenied int64 // refused by the policy
	ReservationsFull   int64 // refused by a limit
	CircuitsDenied     int64 // refused by the policy
	CircuitsFull       int64 // refused by a limit
	CircuitsNoTarget   int64 // refused because the target had no reservation
}

// counts implements relay.MetricsTracer.
type counts struct {
	mu    sync.Mutex
	stats Stats
}

func (c *counts) snapshot() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

func (c *counts) update(change func(*Stats)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.stats)
}

func (c *counts) RelayStatus(bool)               {}
func (c *counts) ConnectionOpened()              { c.update(func(s *Stats) { s.Circuits++ }) }
func (c *counts) ConnectionClosed(time.Duration) { c.update(func(s *Stats) { s.Circuits-- }) }
func (c *counts) ReservationClosed(n int)        { c.update(func(s *Stats) { s.Reservations -= n }) }
func (c *counts) BytesTransferred(n int)         { c.update(func(s *Stats) { s.Bytes += int64(n) }) }

func (c *counts) ReservationAllowed(renewal bool) {
	if !renewal {
		c.update(func(s *Stats) { s.Reservations++ })
	}
}

func (c *counts) ReservationRequestHandled(status pb.Status) {
	c.update(func(s *Stats) {
		switch status {
		case pb.Status_PERMISSION_DENIED:
			s.ReservationsDenied++
		case pb.Status_RESERVATION_REFUSED:
			s.ReservationsFull++
		}
	})
}

func (c *counts) ConnectionRequestHandled(status pb.Status) {
	c.update(func(s *Stats) {
		switch status {
		case pb.Status_OK:
			s.CircuitsOpened++
		case pb.Status_PERMISSION_DENIED:
			s.CircuitsDenied++
		case pb.Status_RESOURCE_LIMIT_EXCEEDED:
			s.CircuitsFull++
		case pb.Status_NO_RESERVATION:
			s.CircuitsNoTarget++
		}
	})
}
