package weblink

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/net/redial"
)

var errNotHosted = errors.New("the peer hosts no such link")

// askSender sends a host's request as JSON, and returns up to sizeMax bytes of the answer. It never dials.
func (o Options) askSender(ctx context.Context, sender peer.ID, id protocol.ID, request any, sizeMax int64) (answer []byte, err error) {
	err = redial.Across(ctx, o.Host, sender, func() error {
		stream, err := o.Host.NewStream(network.WithNoDial(ctx, string(id)), sender, id)
		if err != nil {
			return err
		}
		defer stream.Close()
		defer context.AfterFunc(ctx, func() { _ = stream.Reset() })()
		if err := json.NewEncoder(stream).Encode(request); err != nil {
			return err
		}
		answer, err = io.ReadAll(io.LimitReader(stream, sizeMax))
		return err
	})
	return answer, err
}

// forHosts returns the handler of such requests. It reads only those of hosts that the user has named, and resets the
// stream after any error.
func forHosts[Request any](s *Sender, respond func(context.Context, peer.ID, Request) ([]byte, error)) network.StreamHandler {
	serve := func(stream network.Stream) error {
		ctx, call, err := s.o.Life.Admit(context.Background())
		if err != nil {
			return err
		}
		defer call.End(nil)

		// Reads and writes of a stream ignore ctx, so its end resets the stream.
		ctx, cancel := context.WithTimeout(ctx, leaseTime)
		defer cancel()
		defer context.AfterFunc(ctx, func() { _ = stream.Reset() })()

		var request Request
		if err := json.NewDecoder(io.LimitReader(stream, messageSizeMax)).Decode(&request); err != nil {
			return err
		}
		answer, err := respond(ctx, stream.Conn().RemotePeer(), request)
		if err != nil {
			return err
		}
		_, err = stream.Write(answer)
		return err
	}

	return func(stream network.Stream) {
		s.mu.Lock()
		_, named := s.leases[stream.Conn().RemotePeer()]
		s.mu.Unlock()
		if !named || serve(stream) != nil {
			_ = stream.Reset()
			return
		}
		_ = stream.Close() // the host asks again if the answer is lost
	}
}
