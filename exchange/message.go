package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// This file reads one inbound message, under a deadline, the download limit and libp2p's limit of memory.

var errNoMemory = errors.New("libp2p's resource manager grants no more memory")

// message is the progress of a message that is being read.
type message struct {
	*inStream
	isSource bool // it may take long: we fetch from the peer, or it is a small frame

	begun    time.Time
	told     time.Time // when the engine last heard of progress
	counted  int       // the bytes of which it has heard
	paid     int       // the bytes that the download limit has admitted
	reserved int       // the memory that the resource manager has granted
}

// read reads one message, reports its progress, and passes it to take. A small message never waits
// for a large one, and counts against the download limit only if it holds blocks.
func (r *inStream) read(ctx context.Context, take func(context.Context, []byte) (blocks bool, err error)) (err error) {
	r.stream.SetReadDeadline(time.Time{}) // between messages a peer may be silent
	length, err := r.reader.Length()
	if err != nil {
		return err
	}

	// A large message needs one of the peer's slots, which bound the memory that its unfinished messages hold.
	m := &message{inStream: r, isSource: carriesFrames(r.stream)}
	if length > smallMax {
		if err := r.bodies.Acquire(ctx, 1); err != nil {
			return err
		}
		defer r.bodies.Release(1)
		m.isSource = r.x.fetchesFrom(r.peer)
		end := r.occupy()
		defer func() { end(err) }()
	}

	m.begun = time.Now()
	m.told = m.begun
	defer m.release()
	err = m.readBody(ctx, length, take)
	if isTimeout(err) {
		return fmt.Errorf("%w: %w", errSlow, err)
	}
	return err
}

func (m *message) readBody(ctx context.Context, length int, take func(context.Context, []byte) (blocks bool, err error)) error {
	// Only a peer that we fetch from is worth a decoder. Another's Packed is read like any frame, and dropped.
	if length > 0 && carriesFrames(m.stream) {
		m.setDeadline(0)
		first, err := m.reader.Peek()
		if err != nil {
			return err
		}
		if frame.IsPacked(first) && m.x.fetchesFrom(m.peer) {
			return m.readPacked(ctx, length)
		}
	}

	// The callback runs before each read, with the bytes that have arrived and the size of the buffer.
	stepped, steppedAt := 0, m.begun
	buf, err := m.reader.BytesIn(m.allocate, length, func(have, size int) error {
		if size <= m.reserved && have-stepped < stepSize && time.Since(steppedAt) < stepTime {
			return nil
		}
		if err := m.reserve(size); err != nil {
			return err
		}
		if length > smallMax {
			m.admit(ctx, have, length)
		}

		stepped, steppedAt = have, time.Now()
		m.tell(ctx, have, length)
		return m.setDeadline(have)
	})
	if err != nil {
		return err
	}

	if length > smallMax {
		m.admit(ctx, length, length)
	}

	// A small message is paid for last, since only now is it known to hold blocks.
	blocks, err := take(ctx, buf)
	if blocks {
		m.pay(length, ctx.Done(), func() { m.receiving(ctx, 0, length, length) })
	}
	return err
}

// reserve has the resource manager grant the memory of a buffer.
func (m *message) reserve(size int) error {
	if size <= m.reserved {
		return nil
	}
	if err := m.stream.Scope().ReserveMemory(size-m.reserved, network.ReservationPriorityMedium); err != nil {
		return fmt.Errorf("%w: %w", errNoMemory, err)
	}
	m.reserved = size
	return nil
}

func (m *message) release() {
	m.stream.Scope().ReleaseMemory(m.reserved)
	m.data, m.buffer = nil, nil
}

// admit pays for the first have bytes of a large message, and reports each piece as it passes. Streams take turns, so
// they would otherwise all report at once. In between, the engine would take the limit for unused and request ever more.
func (m *message) admit(ctx context.Context, have, length int) {
	for m.paid < have && m.isLimited() {
		m.pay(min(have, m.paid+paceSize), ctx.Done(), func() { m.receiving(ctx, 0, have, length) })
		m.tell(ctx, m.paid, length)
	}
	m.paid = have
}

// pay waits until the download limit admits the first have bytes, and calls waiting now and then. That time counts
// against neither the peer's deadline nor its idle timeout.
func (m *message) pay(have int, done <-chan struct{}, waiting func()) {
	if m.isLimited() {
		m.begun = m.begun.Add(m.x.down.pass(have-m.paid, done, waiting))
	}
	m.paid = have
}

func (m *message) isLimited() bool { return m.x.down.get() > 0 && !m.x.isNear(m.stream.Conn()) }

// timeLeft returns how long the next piece may take, after have bytes have arrived in elapsed. A large message gets more
// time, but must keep a minimum rate.
func (m *message) timeLeft(have int, elapsed time.Duration) time.Duration {
	if !m.isSource {
		return timeFor(have) - elapsed
	}
	behind := elapsed - fetch.TimeAtRateMin(have)
	return fetch.OutageMax - max(0, behind)
}

func (m *message) setDeadline(have int) error {
	return m.stream.SetReadDeadline(time.Now().Add(m.timeLeft(have, time.Since(m.begun))))
}

// tell reports that have of length bytes are here, unless it has just done so.
func (m *message) tell(ctx context.Context, have, length int) {
	if now := time.Now(); now.Sub(m.told) > progressEvery {
		m.receiving(ctx, have-m.counted, have, length)
		m.told, m.counted = now, have
	}
}

// receiving tells the engine that have of a message's length bytes are here, size of them new.
func (r *inStream) receiving(ctx context.Context, size, have, length int) {
	if carriesFrames(r.stream) {
		var head frame.Frame
		if have < length { // the memory of a whole frame belongs to others
			head = frame.DecodeHead(r.data[:have], length)
		}
		r.x.post(ctx, swarm.Receiving{Peer: r.peer, Size: size, Left: length - have, Head: head})
	} else {
		r.x.post(ctx, bitswap.Receiving{Peer: r.peer, Size: size, Left: length - have})
	}
}
