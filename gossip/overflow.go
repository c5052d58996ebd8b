package gossip

import (
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// pubsub reads a stream faster than it checks signatures, and drops the part of a burst that exceeds queueMax. Those
// messages return to their stream, which passes them to pubsub slowly, and reads nothing new until then.

const (
	// A stream passes overflowBatch messages after each overflowPause, which is about what one core can check.
	overflowBatch = 8
	overflowPause = time.Millisecond
)

// addOverflow returns a message to its stream, unless BufferSize of them wait in all streams.
func (h *streams) addOverflow(m *pubsub.Message) bool {
	body, err := proto.Marshal(&pb.RPC{Publish: []*pb.Message{m.Message}})
	frame := frameOf(body)

	h.mu.Lock()
	defer h.mu.Unlock()
	in := h.in[m.ReceivedFrom]
	if err != nil || in == nil || h.overflowSize+len(frame)+messageCost > BufferSize {
		return false
	}
	in.overflow = append(in.overflow, frame)
	h.overflowSize += len(frame) + messageCost
	notify.Send(in.overflowed)
	return true
}

// takeOverflow removes up to n messages from a stream's overflow, and returns their frames.
func (h *streams) takeOverflow(in *inbound, n int) (frames []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n = min(n, len(in.overflow))
	for _, frame := range in.overflow[:n] {
		frames = append(frames, frame...)
		h.overflowSize -= len(frame) + messageCost
	}
	clear(in.overflow[:n])
	in.overflow = in.overflow[n:]
	if len(in.overflow) > 0 {
		notify.Send(in.overflowed)
	}
	return frames
}
