package tracing

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.opentelemetry.io/otel/trace"
)

// protocolID carries one receipt per stream, and no answer.
const protocolID = "/p2pnode/trace/1.0.0"

const (
	receiptBlocksMax = 1024 // well below sentMax, so that the server still remembers them
	receiptsMax      = 256  // waiting to be sent
	receiptSenders   = 4    // so that one slow peer does not hold up the rest
	receiptTimeout   = 5 * time.Second
)

// A receipt tells a peer which trace the blocks it has served belong to. It is sent
// after the blocks, on a protocol of its own, so the exchange's messages and timing
// are the same with and without tracing.
//
//	trace ID (16 bytes) | parent span ID (8) | 1 to receiptBlocksMax block IDs (8 each)
type receipt struct {
	peer   peer.ID // at the other end; not encoded
	parent trace.SpanContext
	blocks []blockID
}

const (
	headerSize     = len(trace.TraceID{}) + len(trace.SpanID{})
	idSize         = 8
	receiptSizeMax = headerSize + receiptBlocksMax*idSize
)

// A blockID is the last bytes of a block's hash.
type blockID [idSize]byte

func idOf(c cid.Cid) (id blockID) {
	key := c.KeyString()
	copy(id[:], key[max(0, len(key)-idSize):])
	return id
}

func (r receipt) encode() []byte {
	traceID, spanID := r.parent.TraceID(), r.parent.SpanID()
	b := slices.Concat(traceID[:], spanID[:])
	for _, id := range r.blocks {
		b = append(b, id[:]...)
	}
	return b
}

func decodeReceipt(from peer.ID, b []byte) (r receipt, ok bool) {
	if len(b) <= headerSize || len(b) > receiptSizeMax || (len(b)-headerSize)%idSize != 0 {
		return r, false
	}
	r.peer = from
	r.parent = trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID(b), SpanID: trace.SpanID(b[len(trace.TraceID{}):]), TraceFlags: trace.FlagsSampled, Remote: true,
	})
	for id := range slices.Chunk(b[headerSize:], idSize) {
		r.blocks = append(r.blocks, blockID(id))
	}
	return r, r.parent.IsValid()
}

// Connect sends and accepts receipts on h until stop is called. If no peer shares
// traces, h does not announce the protocol.
func (t *Tracer) Connect(h host.Host) (stop func()) {
	if !t.anyPeer && len(t.peers) == 0 {
		return func() {}
	}
	h.SetStreamHandler(protocolID, t.accept)
	ctx, cancel := context.WithCancel(context.Background())
	var senders sync.WaitGroup
	for range receiptSenders {
		senders.Go(func() {
			for {
				select {
				case r := <-t.receipts:
					send(ctx, h, r)
				case <-ctx.Done():
					return
				}
			}
		})
	}
	return func() {
		h.RemoveStreamHandler(protocolID)
		cancel()
		senders.Wait()
	}
}

// send makes one attempt. A failure costs only a span.
func send(ctx context.Context, h host.Host, r receipt) {
	if id, _ := h.Peerstore().FirstSupportedProtocol(r.peer, protocolID); id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, receiptTimeout)
	defer cancel()
	s, err := h.NewStream(network.WithNoDial(ctx, "trace receipt"), r.peer, protocolID)
	if err != nil {
		return
	}
	stop := context.AfterFunc(ctx, func() { s.Reset() })
	defer stop()
	if _, err := s.Write(r.encode()); err != nil {
		s.Reset()
		return
	}
	s.Close()
}

func (t *Tracer) accept(s network.Stream) {
	from := s.Conn().RemotePeer()
	if !t.sharesWith(from) || s.SetReadDeadline(time.Now().Add(receiptTimeout)) != nil {
		s.Reset()
		return
	}
	defer s.Close()
	b, err := io.ReadAll(io.LimitReader(s, int64(receiptSizeMax)+1))
	if r, ok := decodeReceipt(from, b); ok && err == nil {
		t.recordServe(r)
	}
}
