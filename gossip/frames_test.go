package gossip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/iotest"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/proto"
)

type bufferStream struct {
	network.Stream
	io.Reader
	io.Writer
}

func (s bufferStream) Read(b []byte) (int, error)  { return s.Reader.Read(b) }
func (s bufferStream) Write(b []byte) (int, error) { return s.Writer.Write(b) }

func frameOf(body []byte) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(body))), body...)
}

func TestLargeFramesAreReadOnlyWithAPlainTopic(t *testing.T) {
	frames := append(frameOf(make([]byte, frameSizeMax)), frameOf(make([]byte, frameSizeMax+1))...)
	for large, want := range map[bool]error{false: errFrameSize, true: nil} {
		s := &inbound{Stream: bufferStream{Reader: iotest.OneByteReader(bytes.NewReader(frames))}, large: new(atomic.Bool)}
		s.large.Store(large)
		if got, err := io.ReadAll(s); !errors.Is(err, want) || len(got) <= frameSizeMax {
			t.Errorf("large %v: read %d bytes, error %v", large, len(got), err)
		}
	}
}

// Earlier releases reset a stream at a frame above frameSizeMax.
func TestABundleOfMessagesIsSplit(t *testing.T) {
	sent := &pb.RPC{Control: &pb.ControlMessage{Iwant: []*pb.ControlIWant{{MessageIDs: []string{"id"}}}}}
	for i := range 10 {
		sent.Publish = append(sent.Publish, &pb.Message{Data: bytes.Repeat([]byte{byte(i)}, DataSizeMax/(1+i%3))})
	}
	body, _ := proto.Marshal(sent)
	var wire bytes.Buffer
	if n, err := (&outbound{bufferStream{Writer: &wire}}).Write(frameOf(body)); err != nil || n != len(frameOf(body)) {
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
