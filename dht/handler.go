package dht

import (
	"context"
	"encoding/binary"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-msgio"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// serverHost is the host given to kad-dht's server. It wraps inbound streams, because kad-dht has no hooks for
// malformed requests or for changing answers.
type serverHost struct {
	host.Host
	dht *DHT
}

func (h serverHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		q := &requestStream{Stream: s, dht: h.dht}
		handle(q)
		if q.unparsed {
			h.dht.o.OnFault(s.Conn().RemotePeer(), fault.DHTMalformed)
		}
		h.dht.noteServer(s.Conn().RemotePeer()) // its requests may have overtaken identify
	})
}

// requestStream is an inbound stream. It tracks frame boundaries, so that only a complete frame that kad-dht cannot
// parse counts as a fault, and a request cut off by a bad link does not.
type requestStream struct {
	network.Stream
	dht *DHT

	length   []byte // the part of the next frame's length prefix read so far
	left     uint64 // bytes still missing from the current frame
	unparsed bool   // the last frame is complete, and kad-dht has not accepted it yet

	lookup *keyspace.Key // key of the last request, if the address book may add to its answer
	answer []byte        // the part of the answer that kad-dht has written so far
}

// Read implements io.Reader.
func (q *requestStream) Read(b []byte) (int, error) {
	n, err := q.Stream.Read(b)
	for rest := b[:n]; len(rest) > 0; {
		if q.left > 0 {
			part := min(q.left, uint64(len(rest)))
			q.left -= part
			rest = rest[part:]
		} else {
			q.length, rest = append(q.length, rest[0]), rest[1:]
			size, whole := binary.Uvarint(q.length)
			if whole == 0 {
				continue
			}
			q.left = size
			q.length = q.length[:0]
		}
		if q.left > network.MessageSizeMax { // kad-dht would panic at a length that overflows its int
			q.unparsed = true
			return 0, msgio.ErrMsgTooLarge
		}
		q.unparsed = q.left == 0
	}
	return n, err
}

// Write implements io.Writer. It buffers the answer to a lookup, and replaces its closer peers.
func (q *requestStream) Write(b []byte) (int, error) {
	if q.lookup == nil {
		return q.Stream.Write(b)
	}
	q.answer = append(q.answer, b...)
	size, header := binary.Uvarint(q.answer)
	if header <= 0 || uint64(len(q.answer)-header) < size {
		return len(b), nil
	}
	frame, m := q.answer, new(pb.Message)
	q.answer = nil
	if err := proto.Unmarshal(frame[header:], m); err != nil {
		return 0, err
	}
	fromTable := m.CloserPeers
	m.CloserPeers = q.dht.closerPeers(*q.lookup, fromTable, q.Conn().RemotePeer())
	if proto.Size(m) > network.MessageSizeMax {
		m.CloserPeers = fromTable // kad-dht has filled the rest with providers
	}
	return len(b), write(q.Stream, m)
}

// noteRequest is called by kad-dht with each request that it has parsed.
func noteRequest(_ context.Context, s network.Stream, m *pb.Message) {
	q, ok := s.(*requestStream)
	if !ok {
		return
	}
	q.unparsed, q.lookup = false, nil
	q.dht.noteServer(s.Conn().RemotePeer())
	if isLookup(m) && q.dht.book.Len() > replicas { // fewer fit into any bucket
		q.lookup = new(keyspace.Of(m.GetKey()))
	}
}
