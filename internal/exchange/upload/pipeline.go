package upload

import (
	"cmp"
	"time"
)

const (
	// Quantum is the size in bytes of a reply of several blocks. A larger one would save little,
	// and its first block would wait for its last.
	Quantum = 256 << 10
	// replyBlocksMax is how many blocks one reply may hold.
	replyBlocksMax = 1024
	// slowTime is how long a quantum may take to write before the peer counts as slow.
	slowTime = 100 * time.Millisecond

	// DepthMax is how many replies to one peer may be written at a time, each on its own stream. On a long path
	// one is not enough: yamux leaves the credit that was due out of the update that grows a stream's window, so the
	// sender stands still for a round trip after each window.
	DepthMax = 4
	// PathDepthMax replaces it on a path that is known to need more. A receiver reads no more at a time.
	PathDepthMax = 8
	// A peer is quick once it has taken quickSize bytes in a row within quickTime per quantum.
	// Fewer bytes would only measure the socket's buffer.
	quickTime = 10 * time.Millisecond
	quickSize = 1 << 20
)

// pipeline adapts to how fast one peer takes its replies. Several at a time keep a fast path
// full; on a slow one they would all be late, and could no longer be cancelled. The zero value
// has depth one.
type pipeline struct {
	extra int // depth beyond one
	path  int // the depth that the transport needs, or 0 if that is unknown
	quick int // bytes taken quickly in a row
}

// depth returns how many replies may be written at a time.
func (p *pipeline) depth() int { return cmp.Or(p.path, 1+p.extra) }

// wrote deepens the pipeline after a fast write, and halves it after a slow one.
func (p *pipeline) wrote(slow bool) {
	if slow {
		p.extra = (p.extra + 1) / 2
	} else {
		p.extra = min(p.extra+1, DepthMax-1)
	}
}

// delivered records how long a reply of size bytes took, not counting the round trip.
func (p *pipeline) delivered(size int, took time.Duration) {
	p.quick = min(p.quick+size, quickSize)
	if took > time.Duration(max(1, (size+Quantum-1)/Quantum))*quickTime {
		p.quick = 0
	}
}

// isQuick reports whether the peer takes replies so fast that they delay no other peer, as on a LAN.
func (p *pipeline) isQuick() bool { return p.quick >= quickSize }
