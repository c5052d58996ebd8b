package fabric

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
)

// timeoutMin is the minimum retransmission timeout, as in Linux.
const timeoutMin = 200 * time.Millisecond

// sender decides when one end of a connection sends, and what a loss costs it. It is ideal, or congested.
type sender interface {
	// ready reports whether there is a frame to send, and room for it in the window.
	ready(now time.Time) bool
	// take removes the next frame for the uplink. ok is false if there is none any more.
	take(now time.Time) (fr frame, ok bool)
	// cross takes a frame through a gate, and returns it with the time at which it leaves.
	cross(g *lastmile.Gate, fr frame, now time.Time) (frame, time.Time)
	// suffer applies the path's random loss to a frame that is due at the other side, and returns it with its arrival.
	suffer(fr frame, due time.Time) (frame, time.Time)
	// land handles a frame at the end of its way.
	land(fr frame, now time.Time)
}

// attempt is one transmission of a frame. The first carries all its packets, and each further one the lost ones.
type attempt struct {
	size int // bytes that are under way, with headers
	lost int // bytes that have been dropped on the way

	began   time.Duration // since the fabric was made
	stalled time.Duration // spent in timeouts since a part of the frame last got through
}

// packets returns the number of packets that are under way.
func (a attempt) packets() int { return (a.size + packetWire - 1) / packetWire }

// dequeue removes at most most bytes of the first queued frame, as a numbered frame of their own.
func (c *conn) dequeue(most int) frame {
	fr := c.queue[0]
	if len(fr.data) > most {
		fr.data, c.queue[0].data = fr.data[:most], fr.data[most:]
	} else {
		c.queue[0] = frame{}
		c.queue = c.queue[1:]
	}
	fr.seq = c.seq
	c.seq++
	c.flight += len(fr.data)
	fr.try.size = wireSize(len(fr.data))
	return fr
}
