package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/web"
)

// Web fetches blocks from providers that have an HTTP address. Its methods must be safe for concurrent use.
type Web interface {
	// Split returns the usable URLs among a provider's addresses, and the addresses that are not for HTTP.
	Split(addrs []ma.Multiaddr) (urls []string, rest []ma.Multiaddr)
	// Fetch returns a block from a URL, within its own limits of time and size. An error with the method
	// RetryAt() time.Time is temporary, and says when to ask again.
	Fetch(ctx context.Context, url string, c cid.Cid) (block.Block, error)
}

// retryable is a temporary error of Web.Fetch.
type retryable interface {
	error
	RetryAt() time.Time
}

// webFailure is a session's last failure at an HTTP provider.
type webFailure struct {
	cid cid.Cid
	err error
}

// get begins a request to an HTTP provider.
func (d *driver) get(ctx context.Context, a web.Get) {
	request, cancel := context.WithCancel(ctx)
	d.gets[a.Seq] = cancel
	d.async(ctx, func() any {
		defer cancel()
		return d.x.get(request, a)
	})
}

// get fetches a block over HTTP, and returns the input that tells the loop of the outcome.
func (x *Exchange) get(ctx context.Context, a web.Get) any {
	got := web.Got{Seq: a.Seq}
	b, err := x.o.Web.Fetch(ctx, a.URL, a.Cid)
	if ctx.Err() != nil {
		return got
	}

	if err != nil {
		x.log.Debug("fetch over HTTP", "cid", a.Cid, "url", a.URL, "err", err)
		x.noteWebResult(a.Cid, fmt.Errorf("HTTP provider %s: %w", a.URL, err))
		got.Lacks = errors.Is(err, block.ErrNotFound)
		if retry, temporary := errors.AsType[retryable](err); temporary {
			got.RetryAt = later(retry.RetryAt(), time.Now())
		}
		return got
	}

	x.noteWebResult(a.Cid, nil)
	x.down.pass(b.Size(), ctx.Done(), func() {})
	if x.unsaved.Acquire(ctx, int64(b.Size())) != nil {
		return got
	}
	got.Block = b
	return arrival{event: got, size: int64(b.Size())}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// noteWebResult records a failure in the sessions that wait for a block, or with nil forgets the failure of that block.
func (x *Exchange) noteWebResult(c cid.Cid, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, w := range x.waiting[c] {
		if err != nil || w.s.webFailure.cid == c {
			w.s.webFailure = webFailure{c, err}
		}
	}
}

// webError returns the session's last failure at an HTTP provider, unless that block has arrived since.
func (s *Session) webError() error {
	s.x.mu.Lock()
	defer s.x.mu.Unlock()
	return s.webFailure.err
}
