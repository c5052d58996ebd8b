package upload

import (
	"time"

	"github.com/p2pnode/p2pnode/exchange/flow"
)

const (
	// Quantum is the size in bytes of a reply of several blocks. A larger one would save little,
	// and its first block would wait for its last.
	Quantum = 256 << 10
	// ReplyBlocksMax is how many blocks one reply may hold.
	ReplyBlocksMax = 1024
	// SlowTime is how long a quantum may take to write before the peer counts as slow.
	SlowTime = 100 * time.Millisecond

	// depthMax is how many replies to one peer may be written at a time, each on its own stream.
	depthMax = 4
	// A peer is quick once it has taken quickSize bytes in a row within quickTime per quantum.
	// Fewer bytes would only measure the socket's buffer.
	quickTime = 10 * time.Millisecond
	quickSize = 1 << 20
)

// Pipeline adapts to how fast one peer takes its replies. Several at a time keep a fast path
// full; on a slow one they would all be late, and could no longer be cancelled. The zero value
// has depth one.
type Pipeline struct {
	extra int // depth beyond one
	quick int // bytes taken quickly in a row
}

// Depth returns how many replies may be written at a time.
func (p *Pipeline) Depth() int { return 1 + p.extra }

// Wrote deepens the pipeline after a fast write, and halves it after a slow one.
func (p *Pipeline) Wrote(slow bool) {
	if slow {
		p.extra = (p.extra + 1) / 2
	} else {
		p.extra = min(p.extra+1, depthMax-1)
	}
}

// Stuck returns to depth one.
func (p *Pipeline) Stuck() { p.extra = 0 }

// Delivered records how long a reply of size bytes took, not counting the round trip.
func (p *Pipeline) Delivered(size int, took time.Duration) {
	p.quick = min(p.quick+size, quickSize)
	if took > time.Duration(Quanta(size))*quickTime {
		p.quick = 0
	}
}

// Failed records a reply that could not be written.
func (p *Pipeline) Failed() { p.quick = 0 }

// IsQuick reports whether the peer takes replies so fast that nobody waits for it, as on a LAN.
func (p *Pipeline) IsQuick() bool { return p.quick >= quickSize }

// Quanta returns how many quanta hold size bytes, and at least one.
func Quanta(size int) int { return max(1, (size+Quantum-1)/Quantum) }

// ReplySize returns the size in bytes of a reply of several blocks under the upload limit, from
// which near peers are exempt.
func ReplySize(pace *flow.Pace, near bool) int {
	if near {
		return Quantum
	}
	return pace.Reply(Quantum)
}
