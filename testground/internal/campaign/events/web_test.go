//go:build campaign

package events

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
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
	return must.Get(h.sender.Ticket(h.ctx, must.Get(h.sender.Add(h.ctx, bytes.NewReader(data), node.AddOptions{Share: &node.ShareOptions{}})).Cid))
}

func (h *webHost) link(ctx context.Context, ticket string) (string, error) {
	return adapter.Of(h.sender.Node).AddHostedLink(ctx, ticket, fmt.Sprintf("%s/p2p/%s", h.host.listen(), h.host.ID()))
}

func (h *webHost) visit(ctx context.Context, link string, want []byte) error {
	return h.ask(ctx, link+"f/", want)
}

// ask repeats a request that the host asks to be repeated, and expects an answer that contains want.
func (h *webHost) ask(ctx context.Context, url string, want []byte) error {
	for {
		answer := httptest.NewRecorder()
		(*h.handler.Load()).ServeHTTP(answer, httptest.NewRequestWithContext(ctx, http.MethodGet, url, nil))
		if bytes.Contains(answer.Body.Bytes(), want) {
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
		must.Get(h.host.Add(w.ctx, bytes.NewReader(data), node.AddOptions{}))
		link := must.Get(h.link(w.ctx, h.share(data)))
		return func(ctx context.Context) error { return h.visit(ctx, link, data) }
	}
}

// reportVisit downloads until the sender has heard of it, since a restart forgets the visits.
func reportVisit(w *world) func() request {
	h := newWebHost(w, w.client, w.server)
	return func() request {
		data := random(10e3)
		link := must.Get(h.link(w.ctx, h.share(data)))
		return func(ctx context.Context) error {
			for h.visit(ctx, link, data) == nil && backoff.Sleep(ctx, time.Second) {
				for _, l := range adapter.Of(h.sender.Node).Links() {
					if l.URL == link && len(l.Visits) > 0 {
						return nil
					}
				}
			}
			return errors.New("the sender has heard of no visit")
		}
	}
}

// askThumbnail uses a file that has none, which only its sender can tell.
func askThumbnail(w *world) func() request {
	h := newWebHost(w, w.client, w.server)
	return func() request {
		link := must.Get(h.link(w.ctx, h.share(random(10e3))))
		return func(ctx context.Context) error { return h.ask(ctx, link+"t/", []byte("No such file")) }
	}
}

// openTunnel waits for the host's first bytes. Like the command, it replaces a tunnel that is lost.
func openTunnel(w *world) func() request {
	h := newWebHost(w, w.server, w.client)
	attempt := func(ctx context.Context) error {
		conn, _, err := adapter.Of(h.sender.Node).OpenTunnel(ctx, "key", fmt.Sprintf("%s/p2p/%s", h.host.listen(), h.host.ID()))
		if err != nil {
			return err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		_, err = conn.Read(make([]byte, 1))
		return err
	}
	return func() request {
		return func(ctx context.Context) error {
			if attempt(ctx) == nil {
				return nil
			}
			return attempt(ctx)
		}
	}
}
