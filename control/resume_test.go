package control_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

// dying is a response that breaks off after so many bytes.
type dying struct {
	http.ResponseWriter
	left int
}

func (d *dying) Write(p []byte) (int, error) {
	n, err := d.ResponseWriter.Write(p[:min(len(p), d.left)])
	if d.left -= n; d.left == 0 {
		if conn, _, err := http.NewResponseController(d.ResponseWriter).Hijack(); err == nil {
			conn.Close()
		}
		return n, io.ErrClosedPipe
	}
	return n, err
}

// lives is a daemon whose n-th request goes to the n-th handler, and all later ones to the last.
func lives(t *testing.T, handlers ...http.HandlerFunc) *control.Client {
	var n atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handlers[min(int(n.Add(1)), len(handlers))-1](w, r)
	}))
	c := control.DialTCP(s.Listener.Addr().String(), "")
	t.Cleanup(func() { c.Close(); s.Close() })
	return c
}

func dead(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func TestStreamSpansRestarts(t *testing.T) {
	testbed.Long(t)
	n, data := newNode(t), make([]byte, 3<<20)
	rand.NewChaCha8([32]byte{}).Read(data)
	root, err := n.Add(t.Context(), bytes.NewReader(data), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}
	whole := control.New(n, control.Options{}).ServeHTTP
	upTo := func(size int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) { whole(&dying{w, size}, r) }
	}
	other := func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, len(data))) }
	for name, c := range map[string]struct {
		lives         []http.HandlerFunc
		wait, timeout time.Duration
		want          control.Code
	}{
		"back":           {[]http.HandlerFunc{upTo(2 << 20), dead, upTo(1 << 20), upTo(5 << 19), whole}, time.Minute, 0, control.CodeOK},
		"without a wait": {[]http.HandlerFunc{upTo(1 << 20), whole}, 0, 0, control.CodeUnreachable},
		"not begun":      {[]http.HandlerFunc{dead, whole}, time.Minute, 0, control.CodeUnreachable},
		"gone":           {[]http.HandlerFunc{upTo(1 << 20), dead}, time.Millisecond, 0, control.CodeUnreachable},
		"timeout":        {[]http.HandlerFunc{upTo(1 << 20), dead}, time.Minute, time.Second, control.CodeTimeout},
		"other bytes":    {[]http.HandlerFunc{upTo(1 << 20), other}, time.Minute, 0, control.CodeUnreachable},
	} {
		t.Run(name, func(t *testing.T) {
			var got []byte
			d, err := lives(t, c.lives...).Cat(node.WithWait(t.Context(), c.wait), control.Ref{Ref: root.Cid.String(), Timeout: c.timeout}, 0, -1, "")
			if err == nil {
				defer d.Close()
				got, err = io.ReadAll(d)
			}
			if (err == nil) != (c.want == control.CodeOK) || err != nil && codeOf(err) != c.want {
				t.Errorf("got %v, want code %d", err, c.want)
			}
			if !bytes.HasPrefix(data, got) || err == nil && len(got) != len(data) {
				t.Errorf("%d bytes that are not the file's", len(got))
			}
		})
	}
}

func TestPinSpansRestart(t *testing.T) {
	says := func(kind string, v any) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.Write(control.EncodeEvent(kind, v)) }
	}
	pinned := says("result", control.Pin{Cid: hello})
	var states []redial.State
	ctx := redial.WithPatience(t.Context(), redial.Patience{Limit: time.Minute, Notify: func(s redial.State) { states = append(states, s) }})
	c := lives(t, says("progress", control.Progress{Blocks: 1, Phase: "waiting"}), dead, func(w http.ResponseWriter, r *http.Request) {
		if q := r.URL.Query(); q.Get("wait") != "1m0s" || q.Get("resumed") != "true" {
			t.Errorf("repeated with %v", q)
		}
		pinned(w, r)
	})
	if p, err := c.Pin(ctx, control.Ref{Ref: hello}, "", nil); err != nil || p.Cid != hello {
		t.Errorf("got %v, %v", p, err)
	}
	if want := []redial.State{redial.PeerAway, redial.DaemonAway}; !slices.Equal(slices.Compact(states), want) {
		t.Errorf("states %v, want %v", states, want)
	}

	c = lives(t, says("progress", control.Progress{Phase: "searching"}), pinned)
	if _, err := c.Pin(ctx, control.Ref{Ref: hello}, "", nil); codeOf(err) != control.CodeUnreachable {
		t.Errorf("a pin that had not begun: %v", err)
	}

	ctx, cancel := context.WithCancel(ctx)
	c = lives(t, says("progress", control.Progress{Blocks: 1}), func(w http.ResponseWriter, r *http.Request) { cancel(); dead(w, r) })
	if _, err := c.Pin(ctx, control.Ref{Ref: hello}, "", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("an interrupted wait: %v", err)
	}
}

func TestListPassesItsPatienceOn(t *testing.T) {
	waits := make(chan string, 1)
	c := lives(t, func(w http.ResponseWriter, r *http.Request) {
		waits <- r.URL.Query().Get("wait")
		w.Write(control.EncodeEvent("result", struct{}{}))
	})

	for _, err := range c.List(node.WithWait(t.Context(), time.Minute), control.Ref{Ref: hello}) {
		if err != nil {
			t.Fatal(err)
		}
	}
	if wait := <-waits; wait != "1m0s" {
		t.Errorf("the daemon is told to wait for %q, want 1m0s", wait)
	}
}
