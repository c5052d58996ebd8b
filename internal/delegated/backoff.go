package delegated

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// A failing server is left alone for backoffMin, and twice as long after each further failure, up to backoffMax.
	backoffMin = 2 * time.Second
	backoffMax = 5 * time.Minute
	// corruptBackoff follows bytes that do not match their CID. Peers are banned as long for that.
	corruptBackoff = time.Hour
	// serversMax is how many providers are remembered.
	serversMax = 4096
)

var errBackoff = errors.New("the server is backed off after a failure")

// A server is what is known of a router or a provider.
type server struct {
	requests chan struct{} // a token for each

	mu    sync.Mutex // guards the following fields
	pause time.Duration
	until time.Time
}

func newServer() *server { return &server{requests: make(chan struct{}, requestsMax)} }

// enter waits for a request's turn, and fails during a backoff.
func (s *server) enter(ctx context.Context) (leave func(), err error) {
	if leave, err = acquire(ctx, s.requests); err == nil && time.Now().Before(s.backoffEnd()) {
		leave()
		return nil, errBackoff
	}
	return leave, err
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

// fail starts a backoff of at least that length, and reports whether it is new: requests that fail together count once.
func (s *server) fail(least time.Duration) (fresh bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if fresh = !now.Before(s.until); fresh {
		s.pause = min(max(2*s.pause, backoffMin), backoffMax)
	}
	if until := now.Add(max(s.pause, least)); until.After(s.until) {
		s.until = until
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
