package gossip

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/iotest"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestLargeFramesAreReadOnlyWithAPlainTopic(t *testing.T) {
	frames := append(frameOf(make([]byte, frameSizeMax)), frameOf(make([]byte, frameSizeMax+1))...)
	for large, want := range map[bool]error{false: errFrameSize, true: nil} {
		r, joined := bufio.NewReader(iotest.OneByteReader(bytes.NewReader(frames))), new(atomic.Bool)
		joined.Store(large)
		got := must.Get(readFrame(r, joined))
		if _, err := readFrame(r, joined); !errors.Is(err, want) || len(got) <= frameSizeMax {
			t.Errorf("large %v: read %d bytes, error %v", large, len(got), err)
		}
	}
}

// A peer without a plain topic resets a stream at a frame above frameSizeMax.
func TestABundleOfMessagesIsSplit(t *testing.T) {
	sent := &pb.RPC{Control: &pb.ControlMessage{Iwant: []*pb.ControlIWant{{MessageIDs: []string{"id"}}}}}
	for i := range 10 {
		sent.Publish = append(sent.Publish, &pb.Message{Data: bytes.Repeat([]byte{byte(i)}, DataSizeMax/(1+i%3))})
	}
	body, _ := proto.Marshal(sent)
	var wire bytes.Buffer
	if n, err := writeFrame(&wire, frameOf(body)); err != nil || n != len(frameOf(body)) {
		t.Fatalf("wrote %d bytes: %v", n, err)
	}
	got := new(pb.RPC)
	for wire.Len() > 0 {
		size, _ := binary.ReadUvarint(&wire)
		if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(wire.Next(int(size)), got); err != nil || size > frameSizeMax {
			t.Fatalf("a frame of %d bytes: %v", size, err)
		}
	}
	if !proto.Equal(got, sent) {
		t.Error("the frames do not add up to the bundle")
	}
}

func FuzzAnnounced(f *testing.F) {
	var many pb.RPC
	for i := range 2 * announcedMax {
		many.Subscriptions = append(many.Subscriptions, &pb.RPC_SubOpts{Subscribe: new(true), Topicid: new(fmt.Sprint(i))})
	}
	f.Add(must.Get(proto.Marshal(&many)))
	f.Add([]byte{0x0a, 0x7f})
	f.Fuzz(func(t *testing.T, body []byte) {
		first, again := announced{}, announced{}
		first.note(frameOf(body))
		r := bufio.NewReader(bytes.NewReader(first.frames()))
		for range first {
			again.note(must.Get(readFrame(r, new(atomic.Bool))))
		}
		if len(first) > announcedMax || !bytes.Equal(first.frames(), again.frames()) {
			t.Errorf("%d subscriptions, repeated as %d", len(first), len(again))
		}
	})
}
