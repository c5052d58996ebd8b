package lastmile

import (
	"cmp"
	"time"
)

const (
	// DefaultQueue is how long a packet may wait for a busy line.
	DefaultQueue = 100 * time.Millisecond

	// bucketMax keeps the time in which a bucket fills within a time.Duration, at any rate.
	bucketMax = 1 << 30
	// packetMax is Ethernet's MTU, in bytes. A smaller bucket would never pass a full packet.
	packetMax = 1500

	// queueMin is the least capacity of a queue in bytes, however slow its line is. With less, TCP cannot gain speed.
	queueMin = 16 * packetMax
)

// Airtime returns how long size bytes occupy a line with a rate of bits per second. A rate of 0 is unlimited.
func Airtime(size, rate int) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(float64(size) * 8 / float64(rate) * float64(time.Second))
}

// Gate is one direction of a line or a bottleneck: a rate behind a queue, or behind a policer. The zero value and nil
// are unlimited. The times given to its methods must not decrease.
type Gate struct {
	rate   int // bits/s
	queue  time.Duration
	bucket int       // bytes
	free   time.Time // when the queue will be empty, or the bucket full
}

// Rate returns the gate's bits per second, of which 0 is unlimited.
func (g *Gate) Rate() int {
	if g == nil {
		return 0
	}
	return g.rate
}

// Pass takes a packet of size bytes, and returns when it leaves. ok is false if the packet is dropped.
func (g *Gate) Pass(now time.Time, size int) (left time.Time, ok bool) {
	if g.Rate() == 0 {
		return now, true
	}

	// A policer spends its tokens as a queue spends its room, but holds no packet back.
	owed := g.free.Sub(now)
	if g.bucket > 0 {
		if max(owed, 0) > Airtime(g.bucket-size, g.rate) {
			return now, false
		}
		g.Wait(now, size)
		return now, true
	}

	if owed > max(g.queue, Airtime(queueMin, g.rate)) {
		return now, false
	}
	return g.Wait(now, size), true
}

// Wait is Pass for a sender that knows the rate, and so never loses a packet: it queues them all.
func (g *Gate) Wait(now time.Time, size int) (left time.Time) {
	if g.Rate() == 0 {
		return now
	}
	if g.free.Before(now) {
		g.free = now
	}
	g.free = g.free.Add(Airtime(size, g.rate))
	return g.free
}

// Backlog returns how long a packet would now wait in the queue.
func (g *Gate) Backlog(now time.Time) time.Duration {
	if g.Rate() == 0 || g.bucket > 0 {
		return 0
	}
	return max(0, g.free.Sub(now))
}

// Gates are the two directions of a line or a bottleneck.
type Gates struct{ Up, Down Gate }

// Set gives the gates the limits of a line. The packets that wait keep their times.
func (g *Gates) Set(l Line) { g.limit(l.own()) }

func (g *Gates) limit(b Bottleneck) {
	queue := cmp.Or(b.Queue, DefaultQueue)
	g.Up = Gate{rate: b.Up, queue: queue, bucket: b.Bucket, free: g.Up.free}
	g.Down = Gate{rate: b.Down, queue: queue, bucket: b.Bucket, free: g.Down.free}
}

// Bottlenecks holds the gates of one network's bottlenecks. The zero value is ready for use.
type Bottlenecks struct {
	gates map[Bottleneck]*Gates
}

// Between returns the shared gates on the way from one line to another: the exit from the sender's bottleneck, and the
// entry to the receiver's. Each is nil if the way has none.
func (bs *Bottlenecks) Between(from, to Line) (exit, entry *Gate) {
	if from.Shared == to.Shared {
		return nil, nil
	}
	if from.Shared.Up > 0 {
		exit = &bs.of(from.Shared).Up
	}
	if to.Shared.Down > 0 {
		entry = &bs.of(to.Shared).Down
	}
	return exit, entry
}

func (bs *Bottlenecks) of(b Bottleneck) *Gates {
	if bs.gates == nil {
		bs.gates = make(map[Bottleneck]*Gates)
	}
	g := bs.gates[b]
	if g == nil {
		g = new(Gates)
		g.limit(b)
		bs.gates[b] = g
	}
	return g
}
