package delegated

import (
	"errors"
	"net/http"
)

var errPaused = errors.New("the node's networking is paused")

// SetPaused refuses or allows new requests. It ends the idle connections, which would not outlast a suspension.
func (c *Client) SetPaused(paused bool) {
	c.paused.Store(paused)
	_ = c.Close() // it never fails
}

// pausable is a transport that sends nothing while its client is paused.
type pausable struct {
	client *Client
	next   http.RoundTripper
}

func (p pausable) RoundTrip(r *http.Request) (*http.Response, error) {
	if !p.client.paused.Load() {
		return p.next.RoundTrip(r)
	}
	if r.Body != nil {
		r.Body.Close()
	}
	return nil, errPaused
}
