package events

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/node"
)

// webHost serves the web links of the other side.
type webHost struct {
	*world
	host, sender *side
	handler      atomic.Pointer[http.Handler]
}

func newWebHost(w *world, host, sender *side) *webHost {
	h := &webHost{world: w, host: host, sender: sender}
	host.started = func() {
		h.handler.Store(new(adapter.Of(host.Node).HostLinks("https://files.test", []peer.ID{sender.ID()}, 0)))
	}
	host.started()
	return h
}

func (h *webHost) share(data []byte) (ticket string) {
	return must(h.sender.Ticket(h.ctx, must(h.sender.Add(h.ctx, bytes.NewReader(data), node.AddOptions{Share: &node.ShareOptions{}})).Cid))
}

func (h *webHost) link(ctx context.Context, ticket string) (string, error) {
	return adapter.Of(h.sender.Node).AddHostedLink(ctx, ticket, fmt.Sprintf("%s/p2p/%s", h.host.listen(), h.host.ID()))
}

// visit repeats a request that the host asks to be repeated.
func (h *webHost) visit(ctx context.Context, link string, want []byte) error {
	for {
		answer := httptest.NewRecorder()
		(*h.handler.Load()).ServeHTTP(answer, httptest.NewRequestWithContext(ctx, http.MethodGet, link+"f/", nil))
		if bytes.Equal(answer.Body.Bytes(), want) {
			return nil
		}
		if answer.Code != http.StatusServiceUnavailable || !backoff.Sleep(ctx, 10*latency) {
			return fmt.Errorf("status %d with %d bytes", answer.Code, answer.Body.Len())
		}
	}
}

func hostLink(w *world) func() request {
	h := newWebHost(w, w.server, w.client)
	return func() request {
		data := random(10e3)
		ticket := h.share(data)
		return func(ctx context.Context) error {
			link, err := h.link(ctx, ticket)
			if err != nil {
				return err
			}
			return h.visit(ctx, link, data)
		}
	}
}

// visitCachedLink uses a link from before the event, for content that the host has from elsewhere.
func visitCachedLink(w *world) func() request {
	h := newWebHost(w, w.client, w.server)
	return func() request {
		data := random(10e3)
		must(h.host.Add(w.ctx, bytes.NewReader(data), node.AddOptions{}))
		link := must(h.link(w.ctx, h.share(data)))
		return func(ctx context.Context) error { return h.visit(ctx, link, data) }
	}
}
