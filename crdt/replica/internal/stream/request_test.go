package stream

import (
	"context"
	"errors"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// slowToClose is a host whose streams close their sending side only once the peer has reset them, as on a busy machine.
type slowToClose struct{ host.Host }

func (h slowToClose) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, p, ids...)
	return lateClose{s}, err
}

type lateClose struct{ network.Stream }

func (s lateClose) CloseWrite() error {
	for {
		if _, err := s.Write([]byte{0}); err != nil {
			return s.Stream.CloseWrite()
		}
	}
}

// A node that has gone offline resets each stream, and only that error tells it from one that is slow.
func TestRequestReportsAResetThatPrecedesItsClose(t *testing.T) {
	var hosts [2]host.Host
	for i := range hosts {
		hosts[i] = must.Get(libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/udp/0/quic-v1")))
		defer hosts[i].Close()
	}
	client, server := hosts[0], hosts[1]
	server.SetStreamHandler("/refused", func(s network.Stream) { s.Reset() })
	must.Succeed(t, client.Connect(t.Context(), *host.InfoFromHost(server)))

	_, _, err := Request(t.Context(), slowToClose{client}, server.ID(), "/refused", []byte{0})
	if !errors.Is(err, network.ErrReset) {
		t.Errorf("the refusal is reported as %q", err)
	}
}
