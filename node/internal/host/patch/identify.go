package patch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"

	"github.com/p2pnode/p2pnode/internal/net/connstream"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

// Reidentify repeats each identify that times out, with the timeout of its path, until ctx ends. libp2p allows 5 s, has
// no option for that, and never asks again, so a peer behind a full queue would seem to speak no protocol.
func Reidentify(ctx context.Context, h host.Host) error {
	consume, err := pushHandler(h)
	if err != nil {
		return nil // a host of the caller's need not speak identify
	}
	failures, err := h.EventBus().Subscribe(new(event.EvtPeerIdentificationFailed))
	if err != nil {
		return fmt.Errorf("watch identify: %w", err)
	}

	var tasks sync.WaitGroup // at most one for each connection, with which it ends
	defer tasks.Wait()
	defer failures.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-failures.Out():
			failure := e.(event.EvtPeerIdentificationFailed)
			if cause, ok := errors.AsType[net.Error](failure.Reason); ok && cause.Timeout() {
				tasks.Go(func() { _ = reidentify(ctx, h, failure.Peer, consume) }) // else each use negotiates its protocol
			}
		}
	}
}

// pushHandler returns the host's handler for identify's pushes, which hold the same message as an answer. A host
// reveals a handler only to a negotiation.
func pushHandler(h host.Host) (protocol.HandlerFunc, error) {
	const request = "\x13/multistream/1.0.0\n\x14" + identify.IDPush + "\n"
	_, handler, err := h.Mux().Negotiate(struct {
		io.ReadCloser
		io.Writer
	}{io.NopCloser(strings.NewReader(request)), io.Discard})
	return handler, err
}

func reidentify(ctx context.Context, h host.Host, p peer.ID, consume protocol.HandlerFunc) error {
	conns := h.Network().ConnsToPeer(p)
	if len(conns) == 0 {
		return network.ErrNoConn
	}

	ctx, cancel := netpath.WithTimeout(ctx, h, p, 2*identify.DefaultTimeout)
	defer cancel()
	s, err := connstream.Open(network.WithAllowLimitedConn(ctx, "identify"), conns[len(conns)-1], identify.ID)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	return consume(identify.IDPush, withoutDeadline{s})
}

type withoutDeadline struct{ network.Stream }

func (withoutDeadline) SetDeadline(time.Time) error { return nil }
