package publicnet

import (
	"context"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	pb "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	circuit "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/util"
	"github.com/multiformats/go-multistream"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

type relayKind int

const (
	noRelay relayKind = iota
	openRelay
	fullRelay
)

// go-libp2p's default limits.
const (
	circuitTime     = 2 * time.Minute
	circuitBytes    = 128 << 10
	reservationTime = time.Hour
	hopMessageMax   = 4096
)

func circuitLimit() *pb.Limit {
	return &pb.Limit{Duration: new(uint32(circuitTime.Seconds())), Data: new(uint64(circuitBytes))}
}

// hop answers a request for a reservation or a circuit.
func (x *session) hop(_ string, stream io.ReadWriteCloser) error {
	if x.silent {
		_, err := io.Copy(io.Discard, stream)
		return err
	}
	m := new(pb.HopMessage)
	if err := readExactly(stream, m); err != nil {
		return err
	}
	backoff.SleepUnless(x.net.done, x.delay)
	switch {
	case m.GetType() == pb.HopMessage_CONNECT:
		return x.connect(stream, peer.ID(m.GetPeer().GetId()))
	case x.relay == fullRelay:
		return writeStatus(stream, pb.Status_RESERVATION_REFUSED)
	}
	x.withClient(x.conn.RemotePeer(), func(c *client) { c.reservation = x.conn })
	return writeStatus(stream, pb.Status_OK)
}

// connect relays a stream to a peer that has a reservation.
func (x *session) connect(near io.ReadWriteCloser, to peer.ID) error {
	var conn transport.CapableConn
	x.withClient(to, func(c *client) { conn = c.reservation })
	if conn == nil {
		return writeStatus(near, pb.Status_NO_RESERVATION)
	}
	stream, err := conn.OpenStream(context.Background())
	if err != nil {
		return writeStatus(near, pb.Status_CONNECTION_FAILED)
	}
	defer stream.Close()
	defer time.AfterFunc(circuitTime, func() { _ = stream.Reset() }).Stop()
	far := multistream.NewMSSelect(stream, circuit.ProtoIDv2Stop)
	offer := &pb.StopMessage{Type: pb.StopMessage_CONNECT.Enum(), Peer: &pb.Peer{Id: []byte(x.conn.RemotePeer())}, Limit: circuitLimit()}
	if write(far, offer) != nil || readExactly(far, new(pb.StopMessage)) != nil {
		return writeStatus(near, pb.Status_CONNECTION_FAILED)
	}
	if err := writeStatus(near, pb.Status_OK); err != nil {
		return err
	}
	x.net.tasks.Go(func() {
		defer stream.Close()
		_, _ = io.CopyN(far, near, circuitBytes) // any end closes the circuit
	})
	_, err = io.CopyN(near, far, circuitBytes)
	return err
}

func writeStatus(w io.Writer, status pb.Status) error {
	reservation := &pb.Reservation{Expire: new(uint64(time.Now().Add(reservationTime).Unix()))}
	return write(w, &pb.HopMessage{Type: pb.HopMessage_STATUS.Enum(), Status: &status, Limit: circuitLimit(), Reservation: reservation})
}

// readExactly reads a message, and none of the circuit's bytes after it.
func readExactly(r io.Reader, m proto.Message) error {
	messages := util.NewDelimitedReader(r, hopMessageMax)
	defer messages.Close()
	return messages.ReadMsg(m)
}
