package dht

import (
	"cmp"
	"io"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-msgio"
	"google.golang.org/protobuf/proto"
)

// The IPFS DHT specification has a server echo each ADD_PROVIDER
// (https://specs.ipfs.tech/routing/kad-dht/). The Go and JavaScript servers send nothing. So a
// client must neither wait for an echo nor take one for the answer to its next request. As a
// server this node sends none, because kad-dht's client would make that mistake.

// readAnswer reads the answer to a request, skipping the echoes of the records that were written before it.
func readAnswer(r io.Reader, records int) (*pb.Message, error) {
	for in := msgio.NewVarintReaderSize(r, network.MessageSizeMax); ; records-- {
		if size, err := in.NextMsgLen(); err != nil || size < 0 { // ReadMsg would panic at a length that overflows an int
			return nil, cmp.Or(err, msgio.ErrMsgTooLarge)
		}
		b, err := in.ReadMsg()
		answer := new(pb.Message)
		if err == nil {
			err = proto.Unmarshal(b, answer)
		}
		in.ReleaseMsg(b)
		if err != nil {
			return nil, err
		}
		if answer.GetType() != pb.Message_ADD_PROVIDER || records == 0 {
			return answer, nil
		}
	}
}
