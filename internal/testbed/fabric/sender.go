package fabric

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
)

// timeoutMin is the minimum retransmission timeout, as in Linux.
const timeoutMin = 200 * time.Millisecond

// sender decides when one end of a connection sends, and what a loss costs it. It is ideal, or congested.
type sender interface {
	// ready reports whether there is a segment to send, and room for it in the window.
	ready(now time.Time) bool
	// take removes the next segment for the uplink. ok is false if there is none any more.
	take(now time.Time) (seg segment, ok bool)
	// cross takes a segment through a gate, and returns it with the time at which it leaves.
	cross(g *lastmile.Gate, seg segment, now time.Time) (segment, time.Time)
	// suffer applies the path's random loss to a segment that is due at the other side, and returns it with its arrival.
	suffer(seg segment, due time.Time) (segment, time.Time)
	// land handles a segment at the end of its way.
	land(seg segment, now time.Time)
}

// attempt is one transmission of a segment. The first carries all its packets, and each further one the lost ones.
type attempt struct {
	size int // bytes that are under way, with headers
	lost int // bytes that have been dropped on the way

	began   time.Duration // since the fabric was made
	stalled time.Duration // spent in timeouts since a part of the segment last got through
}

// packets returns the number of packets that are under way.
func (a attempt) packets() int { return (a.size + packetWire - 1) / packetWire }

// segment is the unit of transmission on a connection: a few packets that travel together.
type segment struct {
	seq    uint64
	size   int     // bytes of streams
	frames []frame // those whose last byte it carries
	try    attempt
}

// dequeue makes a numbered segment from the front of the queue, of at most sizeMax bytes and framesMax frames.
func (c *conn) dequeue(sizeMax, framesMax int) segment {
	seg := segment{seq: c.seq}
	c.seq++

	whole := 0
	for _, fr := range c.queue[:min(len(c.queue), framesMax)] {
		n := min(len(fr.data)-c.begun, sizeMax-seg.size)
		seg.size += n
		c.begun += n
		fr.from.sent(n)
		if c.begun < len(fr.data) {
			break
		}
		c.begun = 0
		whole++
	}
	seg.frames = slices.Clone(c.queue[:whole])
	clear(c.queue[:whole])
	c.queue = c.queue[whole:]

	c.flight += seg.size
	seg.try.size = wireSize(seg.size)
	return seg
}
