package exchange

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/pack"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// This file compresses the replies to swarm peers, and expands theirs.

const (
	// packedSizeMin is the size in bytes of the smallest reply that is compressed.
	packedSizeMin = 256
	// savingShareMin is the share of its bytes that a compressed reply must save, as a divisor.
	savingShareMin = 32
)

// packed returns the frames of a reply as one Packed, unless the peer cannot read that, or it would gain nothing. ended
// must be called after the reply's write.
func (x *Exchange) packed(ctx context.Context, m *swarmPeer, frames []frame.Frame) (_ frame.Packed, ended func()) {
	data, size := compressible(frames)
	if !m.deltas.Load() || size < packedSizeMin || len(frames) > frame.PackedFramesMax || !pack.MayShrink(data...) {
		return frame.Packed{}, func() {}
	}
	ended = func() { m.governor.Wrote(time.Now(), size) }
	if !m.governor.Packs() || x.packing.Acquire(ctx, 1) != nil {
		return frame.Packed{}, ended
	}
	defer x.packing.Release(1)

	plain := bytes.NewBuffer(make([]byte, 0, size+len(frames)*frame.HeadSizeMax))
	if frame.NewWriter(plain).Write(frames...) != nil || plain.Len() > frame.PackedSizeMax {
		return frame.Packed{}, ended
	}
	compressed := x.codec.Compress(nil, plain.Bytes())
	if len(compressed) > plain.Len()-plain.Len()/savingShareMin {
		return frame.Packed{}, ended
	}
	return frame.Packed{Data: compressed}, ended
}

// compressible returns the bytes of the blocks among frames. Sums and patches do not shrink.
func compressible(frames []frame.Frame) (data [][]byte, size int) {
	for _, f := range frames {
		switch f := f.(type) {
		case frame.Block, frame.Part, frame.Slice:
			data = append(data, frame.DataOf(f))
		case frame.Nodes:
			for _, item := range f.Items {
				data = append(data, item.Data)
			}
		}
	}

	for _, d := range data {
		size += len(d)
	}
	return data, size
}

// sendReply writes frames of about size bytes on a data stream, compressed if that is worth it. It returns the compressed size, or 0.
func (x *Exchange) sendReply(ctx context.Context, m *swarmPeer, s *outStream, size int, frames ...frame.Frame) (packedSize int, err error) {
	packed, ended := x.packed(ctx, m, frames)
	defer ended()
	if packed.Data == nil {
		return 0, s.sendFrames(ctx, size, frames...)
	}
	return len(packed.Data), s.sendFrames(ctx, len(packed.Data), packed)
}

// readPacked takes the frames in a Packed of length bytes as they arrive, so that a leaf which breaks off can resume.
// The deadline and the download limit go by the bytes on the wire, and the engine's progress by the expanded ones.
func (m *message) readPacked(ctx context.Context, length int) error {
	if length <= smallMax { // it may expand to a large message, so it needs a slot as well
		if err := m.bodies.Acquire(ctx, 1); err != nil {
			return err
		}
		defer m.bodies.Release(1)
	}

	isAlive := func() { m.receiving(ctx, 0, 0, 0) }
	body := &packedBody{rest: io.LimitedReader{R: m.reader, N: int64(length)}}
	body.await = func() error {
		have := length - int(body.rest.N)
		m.pay(have, ctx.Done(), isAlive)
		if time.Since(m.told) > slowTime { // the decoder gives nothing until it has a whole block
			isAlive()
			m.told = time.Now().Add(-progressEvery)
		}
		return m.setDeadline(have)
	}
	if _, err := io.CopyN(io.Discard, body, 1); err != nil { // its type
		return err
	}

	expanded, done := m.x.codec.Open(nil, body)
	defer done()
	err := m.readFrames(ctx, wire.NewReader(expanded))
	switch {
	case body.err != nil: // whatever the decoder has made of it
		return body.err
	case ctx.Err() != nil || errors.Is(err, errNoMemory):
		return err
	case err != nil || body.rest.N > 0:
		return fmt.Errorf("expand reply: %w", errors.Join(frame.ErrMalformed, err))
	}
	m.pay(length, ctx.Done(), isAlive)
	return nil
}

// readFrames takes the data frames of an expanded reply.
func (m *message) readFrames(ctx context.Context, frames *wire.Reader) error {
	for left, count := frame.PackedSizeMax, 1; ; count++ {
		length, err := frames.Length()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		left -= 1 + length
		if left < 0 || count > frame.PackedFramesMax {
			return frame.ErrLimit
		}

		m.counted = 0
		buf, err := frames.BytesIn(m.allocate, length, func(have, size int) error {
			m.tell(ctx, have, length)
			return m.reserve(size)
		})
		if err != nil {
			return err
		}
		f, err := frame.Decode(buf)
		if err != nil {
			return err
		}
		isData, err := m.takeData(ctx, f)
		if err != nil {
			return err
		}
		if _, isNested := f.(frame.Packed); isNested || !isData {
			return fmt.Errorf("a %T is no data frame", f)
		}
	}
}

// packedBody reads the bytes of a Packed from the stream.
type packedBody struct {
	rest  io.LimitedReader
	await func() error // called before each read
	err   error        // of the stream
}

func (b *packedBody) Read(p []byte) (int, error) {
	if b.rest.N == 0 {
		return 0, io.EOF
	}

	b.err = b.await()
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.rest.Read(p[:min(len(p), stepSize)])
	if err == io.EOF && b.rest.N > 0 {
		err = io.ErrUnexpectedEOF
	}
	if err != nil && err != io.EOF {
		b.err = err
	}
	return n, err
}
