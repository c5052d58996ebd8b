package gossip

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// pubsub has one size limit for the frames of all topics, and plain topics need Kubo's megabyte. This file reads
// only small frames until a plain topic is joined. From then on every stream may carry large ones, and validateMessage
// enforces each topic's limit. A frame is a varint length and a protobuf message.

// frameSizeMax is the largest frame in bytes without a plain topic, and the largest that a peer without one reads.
const frameSizeMax = DataSizeMax + envelopeSizeMax

var errFrameSize = errors.New("gossipsub frame is too large")

func frameOf(body []byte) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(body))), body...)
}

// readFrame reads one frame, and rejects an oversized one by its length prefix. large is true once a
// plain topic was joined.
func readFrame(r *bufio.Reader, large *atomic.Bool) ([]byte, error) {
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	limit := uint64(frameSizeMax)
	if large.Load() {
		limit = PlainSizeMax + envelopeSizeMax
	}
	if size > limit {
		return nil, errFrameSize
	}
	frame := binary.AppendUvarint(nil, size)
	for left := int(size); left > 0 && err == nil; {
		n := min(left, max(len(frame), envelopeSizeMax)) // the buffer grows only with received bytes
		frame, left = append(frame, make([]byte, n)...), left-n
		_, err = io.ReadFull(r, frame[len(frame)-n:])
	}
	return frame, err
}

// writeFrame splits a large frame between its fields, which are independent messages and subscriptions. Then only
// the frame of a single large message is large, and that goes only to peers in its plain topic.
func writeFrame(w io.Writer, frame []byte) (int, error) {
	size, used := binary.Uvarint(frame)
	if size <= frameSizeMax || size != uint64(len(frame)-used) {
		return w.Write(frame)
	}
	for fields := frame[used:]; len(fields) > 0; {
		n := fieldsThatFit(fields)
		if _, err := w.Write(frameOf(fields[:n])); err != nil {
			return 0, err
		}
		fields = fields[n:]
	}
	return len(frame), nil
}

// fieldsThatFit returns the size in bytes of the leading protobuf fields that fit into a frame, but at least of one.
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

// announced holds the subscriptions that a stream has carried and not withdrawn, as the encoded field of each topic.
type announced map[string][]byte

const (
	subscriptionField   = 1             // of pb.RPC
	subscriptionSizeMax = 256           // bytes; enough for any topic that tracer accepts
	announcedMax        = 2 * TopicsMax // plain and other topics
)

// note applies the subscriptions of a whole frame. It leaves a malformed one for pubsub to refuse.
func (a announced) note(frame []byte) {
	_, used := binary.Uvarint(frame)
	for fields := frame[used:]; len(fields) > 0; {
		number, _, n := protowire.ConsumeField(fields)
		if n < 0 {
			return
		}
		if number == subscriptionField && n <= subscriptionSizeMax {
			a.apply(fields[:n])
		}
		fields = fields[n:]
	}
}

func (a announced) apply(field []byte) {
	var rpc pb.RPC
	if proto.Unmarshal(field, &rpc) != nil {
		return
	}
	for _, s := range rpc.Subscriptions {
		if !s.GetSubscribe() {
			delete(a, s.GetTopicid())
		} else if len(a) < announcedMax {
			a[s.GetTopicid()] = slices.Clone(field)
		}
	}
}

// frames encodes the subscriptions again. Each gets its own frame, so that no limit on a frame is exceeded.
func (a announced) frames() (frames []byte) {
	for _, topic := range sorted(a) {
		frames = append(frames, frameOf(a[topic])...)
	}
	return frames
}
