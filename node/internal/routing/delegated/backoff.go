package delegated

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// A failing server is left alone for backoffMin, and twice as long after each further failure, up to backoffMax.
	// The first pause is over before a fetch repeats its search, so one failure of a router fails no fetch.
	backoffMin = 200 * time.Millisecond
	backoffMax = 5 * time.Minute
	// corruptBackoff follows bytes that do not match their CID. Peers are banned as long for that.
	corruptBackoff = time.Hour
	// serversMax is how many providers are remembered.
	serversMax = 4096
)

var errBackoff = errors.New("backed off")

// A server holds the request slots and the backoff of a router or a provider.
type server struct {
	requests chan struct{} // a token for each

	mu    sync.Mutex // guards the following fields
	pause time.Duration
	until time.Time
	cause error // of the backoff
}

func newServer() *server { return &server{requests: make(chan struct{}, requestsMax)} }

// enter waits for a request's turn, and fails during a backoff.
func (s *server) enter(ctx context.Context) (leave func(), err error) {
	if leave, err = acquire(ctx, s.requests); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.until) {
		leave()
		return nil, fmt.Errorf("%w after: %w", errBackoff, s.cause)
	}
	return leave, nil
}

func acquire(ctx context.Context, tokens chan struct{}) (release func(), err error) {
	select {
	case tokens <- struct{}{}:
		return func() { <-tokens }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *server) backoffEnd() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.until
}

// fail starts a backoff, and reports whether it is new: requests that fail together count once.
func (s *server) fail(cause error) (fresh bool) {
	var least time.Duration
	if status, ok := errors.AsType[*statusError](cause); ok {
		least = status.retryAfter
	} else if errors.Is(cause, errCorrupt) {
		least = corruptBackoff
	} else if errors.Is(cause, errPaused) {
		least = time.Second
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	fresh = !now.Before(s.until) && !errors.Is(cause, errPaused) // which is no fault of the server
	if fresh {
		s.pause = max(backoffMin, backoff.Delay(s.pause, backoffMax, 1))
	}
	if until := now.Add(max(s.pause, least)); until.After(s.until) {
		s.until, s.cause = until, cause
	}
	return fresh
}

func (s *server) succeed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pause = 0
}

// servers are the providers by URL.
type servers struct {
	mu    sync.Mutex // guards the following field
	byURL map[string]*server
}

// of returns the server at a URL. At the limit, it replaces the one whose backoff ends first.
func (all *servers) of(url string) *server {
	all.mu.Lock()
	defer all.mu.Unlock()
	if s := all.byURL[url]; s != nil {
		return s
	}
	if all.byURL == nil {
		all.byURL = make(map[string]*server)
	}
	if len(all.byURL) >= serversMax {
		first, firstEnd := "", time.Time{}
		for u, s := range all.byURL {
			if end := s.backoffEnd(); first == "" || end.Before(firstEnd) {
				first, firstEnd = u, end
			}
		}
		delete(all.byURL, first)
	}
	all.byURL[url] = newServer()
	return all.byURL[url]
}
