// Package lastmile models a peer's access to a network: the rates, queues, policers and losses of its own line, and of
// a bottleneck that it shares with other peers. The simulator's networks and the namespaces all take their link
// parameters and their kinds of partitions from it.
//
// It has no clocks, goroutines or packet data. A network asks it when a packet leaves a [Gate], if at all.
//
// Invariant: a gate keeps the order of packets, and passes no more than its rate and its bucket.
package lastmile

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Line describes a peer's access link. The zero value is a perfect line.
type Line struct {
	Up, Down int           // bits/s; 0 is unlimited
	Jitter   time.Duration // added to the latency of a packet, at most
	Loss     float64       // share of packets, 0 to 1; see LossTo
	// Burst is how many consecutive packets are lost at a time; their share stays the same. 0: one.
	Burst int
	// NoInbound drops inbound connection attempts, as a NAT does.
	NoInbound bool
	// Queue is how long a packet may wait for the line in one first-in, first-out queue, as most home routers have.
	// 0 leaves the choice to the network: a fair queue for each connection, or DefaultQueue.
	Queue time.Duration
	// Bucket replaces the queues by policers: so many bytes pass at once, and what exceeds the rate is dropped. 0: none.
	Bucket int
	// Shared lies between the line and the rest of the network. The zero value is none.
	Shared Bottleneck
	// StayWarm has a modelled sender keep its congestion window over a pause, as Linux does without
	// tcp_slow_start_after_idle.
	StayWarm bool
}

// Bottleneck is a link that several peers share, as in a home or an office. Lines with equal values share one, and the
// packets between them do not cross it.
type Bottleneck struct {
	Name     string        // tells apart two that are otherwise equal
	Up, Down int           // bits/s; 0 is unlimited
	Queue    time.Duration // how long a packet may wait; 0: DefaultQueue
	Bucket   int           // bytes; as in Line
}

// DelayMax bounds a link's delays, so that their sums cannot overflow.
const DelayMax = time.Hour

// Check returns an error that names a setting which no network can honour.
func (l Line) Check() error {
	if err := l.own().check(); err != nil {
		return err
	}
	switch {
	case l.Jitter < 0 || l.Jitter > DelayMax:
		return fmt.Errorf("jitter: %v is not between 0 and %v", l.Jitter, DelayMax)
	case !(l.Loss >= 0 && l.Loss <= 1):
		return fmt.Errorf("loss: %v is not between 0 and 1", l.Loss)
	case l.Burst < 0:
		return fmt.Errorf("burst: %d packets is negative", l.Burst)
	}
	if err := l.Shared.check(); err != nil {
		return fmt.Errorf("bottleneck %q: %w", l.Shared.Name, err)
	}
	return nil
}

// own returns the limits of the line itself, which is a bottleneck for one peer.
func (l Line) own() Bottleneck {
	return Bottleneck{Up: l.Up, Down: l.Down, Queue: l.Queue, Bucket: l.Bucket}
}

func (b Bottleneck) check() error {
	switch {
	case b.Up < 0:
		return fmt.Errorf("uplink: %d bit/s is negative", b.Up)
	case b.Down < 0:
		return fmt.Errorf("downlink: %d bit/s is negative", b.Down)
	case b.Queue < 0 || b.Queue > DelayMax:
		return fmt.Errorf("queue: %v is not between 0 and %v", b.Queue, DelayMax)
	case b.Bucket != 0 && b.Bucket < packetMax:
		return fmt.Errorf("bucket: %d bytes is less than a packet of %d", b.Bucket, packetMax)
	case b.Bucket > bucketMax:
		return fmt.Errorf("bucket: %d bytes is more than the limit of %d", b.Bucket, bucketMax)
	case b.Bucket != 0 && b.Queue != 0:
		return errors.New("bucket and queue: a policer has no queue; set only one of them")
	}
	return nil
}

// LossTo returns the share of packets lost between two lines, in either direction. It is that of the worse
// line, so that a network whose lines all say 2 % loses 2 %.
func (l Line) LossTo(other Line) float64 { return max(l.Loss, other.Loss) }

// Noise decides which of a sender's packets are lost at random. The zero value is ready for use.
type Noise struct {
	left int // packets still to lose in the current burst
}

// Loses draws whether the next packet between two lines is lost.
func (n *Noise) Loses(rng *rand.Rand, from, to Line) bool {
	share := from.LossTo(to)
	if share <= 0 {
		return false
	}
	burst := max(1, from.Burst, to.Burst)
	chance := share / (float64(burst) - share*float64(burst-1)) // no burst begins within another
	if n.left == 0 && rng.Float64() < chance {
		n.left = burst
	}
	if n.left == 0 {
		return false
	}
	n.left--
	return true
}
