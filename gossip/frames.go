package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/encoding/protowire"
)

// pubsub has one limit for the frames of all topics, and plain topics need Kubo's megabyte. framing keeps that
// limit from reaching anybody else. A frame is a varint length and a protobuf message.

// frameSizeMax is the largest frame in bytes without a plain topic, and the largest that earlier releases read.
const frameSizeMax = DataSizeMax + envelopeSizeMax

var errFrameSize = errors.New("gossipsub frame is too large")

// framing is the host as pubsub sees it.
type framing struct {
	host.Host
	large *atomic.Bool // larger frames are read
}

func (h framing) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) { handle(&inbound{Stream: s, large: h.large}) })
}

func (h framing) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, p, ids...)
	if err != nil {
		return nil, err
	}
	return &outbound{s}, nil
}

// inbound fails at the length of a frame that is too large, before pubsub allocates its buffer.
type inbound struct {
	network.Stream
	large  *atomic.Bool
	length []byte // of the next frame, as far as it has come
	left   uint64 // bytes that the current frame lacks
}

func (s *inbound) Read(b []byte) (int, error) {
	n, err := s.Stream.Read(b)
	for rest := b[:n]; len(rest) > 0; {
		if s.left > 0 {
			part := min(s.left, uint64(len(rest)))
			s.left, rest = s.left-part, rest[part:]
			continue
		}
		s.length, rest = append(s.length, rest[0]), rest[1:]
		size, used := binary.Uvarint(s.length)
		if used < 0 || size > frameSizeMax && !s.large.Load() {
			return 0, errFrameSize
		}
		if used > 0 {
			s.left, s.length = size, s.length[:0]
		}
	}
	return n, err
}

// outbound splits a large frame between its fields, which are independent messages and subscriptions. Then only
// the frame of a single large message is large, and that goes only to peers in its plain topic.
type outbound struct{ network.Stream }

// Write takes one whole frame, as pubsub writes them.
func (s *outbound) Write(frame []byte) (int, error) {
	size, used := binary.Uvarint(frame)
	if size <= frameSizeMax || size != uint64(len(frame)-used) {
		return s.Stream.Write(frame)
	}
	for fields := frame[used:]; len(fields) > 0; {
		n := fieldsThatFit(fields)
		if _, err := s.Stream.Write(append(binary.AppendUvarint(nil, uint64(n)), fields[:n]...)); err != nil {
			return 0, err
		}
		fields = fields[n:]
	}
	return len(frame), nil
}

// fieldsThatFit returns the bytes of as many protobuf fields as fit a frame, and at least of one.
func fieldsThatFit(fields []byte) (size int) {
	for size < len(fields) {
		_, _, n := protowire.ConsumeField(fields[size:])
		if n < 0 {
			return len(fields) // pubsub has encoded it, so this does not happen
		}
		if size > 0 && size+n > frameSizeMax {
			break
		}
		size += n
	}
	return size
}
