// Package reqresp exchanges one request and one answer of fixed sizes on a stream to a connected peer. The
// protocols for tickets, attachments and web links share its timeout and its limit per peer. Start at [Protocol].
//
// Invariant: a request that cannot be handled gets a stream reset, so a busy or closing node is never mistaken
// for one that refuses. A node's own requests wait rather than exceed the peer's limit.
package reqresp

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/node/internal/access/internal/perpeer"
)

// Protocol holds the bounds of an exchange. All fields are required. It is safe for concurrent use.
type Protocol struct {
	Life                    *lifetime.Lifetime // ends the answers, and waits for them
	RequestSize, AnswerSize int                // bytes
	Timeout                 time.Duration      // of the peer's part; the path's time is added
	AnswersPerPeerMax       int                // at a time, across all handlers

	asking perpeer.Slots

	mu        sync.Mutex // guards the following field
	answering map[peer.ID]int
}

// A Responder returns the answer to the request on a stream. Its context ends with Life, not with Timeout.
type Responder func(ctx context.Context, s network.Stream, request []byte) []byte

// Ask sends a request and returns the answer. It uses a limited relay too, and never dials.
//
// Half of AnswersPerPeerMax requests to one peer run at a time, since a cancelled one counts there until its reset
// arrives. Further ones wait, and their timeout begins afterwards. libp2p must allow as many streams: by default it
// allows a peer 64 inbound and 128 outbound ones of a protocol.
func (p *Protocol) Ask(ctx context.Context, h host.Host, to peer.ID, id protocol.ID, request []byte) ([]byte, error) {
	release, err := p.asking.Acquire(ctx, to, p.AnswersPerPeerMax/2)
	if err != nil {
		return nil, netpath.Err(ctx, err)
	}
	defer release()

	ctx, cancel := netpath.WithTimeout(ctx, h, to, p.Timeout)
	defer cancel()
	s, err := h.NewStream(network.WithAllowLimitedConn(network.WithNoDial(ctx, string(id)), string(id)), to, id)
	if err != nil {
		return nil, netpath.Err(ctx, err)
	}
	defer s.Close()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if _, err := s.Write(request); err != nil {
		return nil, err
	}
	answer := make([]byte, p.AnswerSize)
	_, err = io.ReadFull(s, answer)
	return answer, err
}

// Handler returns the stream handler that answers with respond.
func (p *Protocol) Handler(h host.Host, respond Responder) network.StreamHandler {
	return func(s network.Stream) {
		if err := p.answer(h, s, respond); err != nil {
			_ = s.Reset()
			return
		}
		_ = s.Close() // the peer asks again if the answer is lost
	}
}

func (p *Protocol) answer(h host.Host, s network.Stream, respond Responder) error {
	ctx, call, err := p.Life.Admit(context.Background())
	if err != nil {
		return err
	}
	defer call.End(nil)
	from := s.Conn().RemotePeer()
	defer p.count(from, -1)
	if p.count(from, 1) > p.AnswersPerPeerMax {
		return errors.New("too many concurrent requests")
	}
	limited, cancel := netpath.WithTimeout(ctx, h, from, p.Timeout)
	defer cancel()
	defer context.AfterFunc(limited, func() { _ = s.Reset() })()
	request := make([]byte, p.RequestSize)
	if _, err := io.ReadFull(s, request); err != nil {
		return err
	}
	if _, err := s.Write(respond(ctx, s, request)); err != nil {
		return err
	}

	// Close would send STOP_SENDING to a peer whose end is not read yet, and Firefox then discards the answer.
	if maddr.IsBrowser(s.Conn().RemoteMultiaddr()) && s.CloseWrite() == nil {
		_, _ = s.Read(request[:1]) // until that end, or the timeout
	}
	return nil
}

func (p *Protocol) count(from peer.ID, change int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.answering == nil {
		p.answering = make(map[peer.ID]int)
	}
	p.answering[from] += change
	if p.answering[from] == 0 {
		delete(p.answering, from)
	}
	return p.answering[from]
}
