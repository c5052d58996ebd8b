package relayservice

import (
	"bytes"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/util"
)

// requestSizeMax is libp2p's limit for a request, in bytes.
const requestSizeMax = 4096

// receive reads a request ahead of the relay service, which does not say which circuit a stream carries.
func (c *Service) receive(s network.Stream, serve network.StreamHandler, done <-chan struct{}) {
	h := &hop{Stream: s, service: c, done: done}
	reader := util.NewDelimitedReader(io.TeeReader(s, &h.request), requestSizeMax)
	defer reader.Close()
	var m pb.HopMessage
	_ = s.SetReadDeadline(time.Now().Add(relay.StreamTimeout)) // the service clears it
	if reader.ReadMsg(&m) != nil {
		_ = s.Reset()
		return
	}
	to, err := peer.IDFromBytes(m.GetPeer().GetId())
	h.circuit = &circuit{from: s.Conn().RemotePeer(), to: to, reset: s.Reset}
	if err == nil && m.GetType() == pb.HopMessage_CONNECT {
		if status := c.admit(h.circuit); status != pb.Status_OK {
			c.counts.ConnectionRequestHandled(status)
			_ = s.SetWriteDeadline(time.Now().Add(relay.StreamTimeout))
			_ = util.NewDelimitedWriter(s).WriteMsg(&pb.HopMessage{Type: pb.HopMessage_STATUS.Enum(), Status: &status})
			_ = s.Close()
			return
		}
	}
	serve(h)
}

// admit makes room for a circuit. The policy comes first, so that a stranger evicts none.
func (c *Service) admit(asked *circuit) pb.Status {
	if !c.gate.AllowConnect(asked.from, nil, asked.to) {
		return pb.Status_PERMISSION_DENIED
	}
	evicted, admitted := c.circuits.add(asked, time.Now())
	for _, idle := range evicted {
		go idle.reset() // which may wait for a dead connection
	}
	if !admitted {
		return pb.Status_RESOURCE_LIMIT_EXCEEDED
	}
	return pb.Status_OK
}

// hop is the stream of a request. Both directions of a circuit pass it, so it paces and counts them.
type hop struct {
	network.Stream
	service *Service
	circuit *circuit     // without a target for a reservation
	request bytes.Buffer // for the service to read again
	done    <-chan struct{}
}

func (h *hop) Read(b []byte) (int, error) {
	if h.request.Len() > 0 {
		return h.request.Read(b)
	}
	n, err := h.Stream.Read(b[:min(len(b), chunk)])
	h.pass(n)
	return n, err
}

func (h *hop) Write(b []byte) (int, error) {
	h.pass(len(b))
	return h.Stream.Write(b)
}

func (h *hop) pass(size int) {
	if c := h.circuit; c.to != "" && size > 0 {
		h.service.circuits.hold(c)
		h.service.pacer.pass(c.from, c.to, size, h.done)
		h.service.circuits.forward(c, size, time.Now())
	}
}

func (h *hop) Close() error {
	h.service.circuits.remove(h.circuit)
	return h.Stream.Close()
}

func (h *hop) Reset() error {
	h.service.circuits.remove(h.circuit)
	return h.Stream.Reset()
}
