package daemon

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

// pausedClient is a response that runs a function before it takes its first bytes.
type pausedClient struct {
	*httptest.ResponseRecorder
	pause func()
	size  int
}

func (c *pausedClient) Write(p []byte) (int, error) {
	if c.size == 0 {
		c.pause()
	}
	c.size += len(p)
	return len(p), nil
}

// A collection during a response takes nothing of it, and everything after it.
func TestGatewayHoldsWhatItSends(t *testing.T) {
	const size = 3 << 20
	n, err := node.Open(t.Context(), node.Options{Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	f, err := OpenGateway(n, "127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Listener.Close()
	for _, query := range []string{"", "?format=car", "?format=tar"} {
		root, err := n.Add(t.Context(), io.LimitReader(rand.NewChaCha8([32]byte{}), size), node.AddOptions{NoPin: true})
		if err != nil {
			t.Fatal(err)
		}
		c := &pausedClient{ResponseRecorder: httptest.NewRecorder(), pause: func() {
			if res, err := n.GC(t.Context(), node.GCOptions{}); err != nil || res.Removed > 0 {
				t.Fatalf("%q: collection during the response: %+v, %v", query, res, err)
			}
		}}
		f.Server.Handler.ServeHTTP(c, httptest.NewRequest(http.MethodGet, "http://127.0.0.1/ipfs/"+root.Cid.String()+query, nil))
		if c.Code != http.StatusOK || c.size < size {
			t.Errorf("%q: status %d, %d bytes", query, c.Code, c.size)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		for res := (node.GCResult{Kept: 1}); res.Kept > 0; { // the hold ends soon after the request
			if res, err = n.GC(ctx, node.GCOptions{}); err != nil {
				t.Fatalf("%q: still held: %v", query, err)
			}
		}
		cancel()
	}
}
