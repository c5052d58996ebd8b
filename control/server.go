package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/tracing"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/node"
)

// events serves a route that answers with events.
func (s *server) events(f handler) http.HandlerFunc { return s.eventsUpTo(bodyBytesMax, f) }

// eventsUpTo is events with another limit for the parameters in the body, in bytes.
func (s *server) eventsUpTo(limit int64, f handler) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		r := newRequest(w, req)
		r.addForm(w, req, limit)
		ctx, cancel := r.deadline(req.Context())
		defer cancel()
		// Only the Join of a document and the opening of a live ticket notify, from the handler's goroutine. A client that is gone has cancelled ctx.
		ctx = r.patience(ctx, func(s redial.State) { _ = r.out.progress(Progress{Phase: string(s)}) })
		s.resolveRef(ctx, r.params)
		result, err := f(ctx, r)
		r.out.end(result, s.judge(ctx, r, err))
	}
}

// upload serves a route whose body streams in while events go out.
func (s *server) upload(f handler) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if err := http.NewResponseController(w).EnableFullDuplex(); err != nil {
			(&stream{w: w}).end(nil, err)
			return
		}

		answer := newQueue(w)
		defer answer.close()
		r := newRequest(answer, req)
		ctx, cancel := r.deadline(req.Context())
		defer cancel()

		result, err := f(ctx, r)
		if err == nil { // consume an archive's padding, so that net/http finds no unread body
			_, err = io.Copy(io.Discard, req.Body)
		}
		r.out.end(result, s.judge(ctx, r, err))
		if err != nil {
			drain(w, req)
		}
	}
}

// drain discards the request's body until the sender has seen the error and stops, or for drainMax. Closing the
// connection while the sender still writes could lose the response.
func drain(w http.ResponseWriter, r *http.Request) {
	until := time.Now().Add(drainMax)
	c := http.NewResponseController(w)
	if err := errors.Join(c.SetReadDeadline(until), c.SetWriteDeadline(until)); err != nil {
		return
	}
	_, _ = io.Copy(io.Discard, r.Body) // an error ends the wait as well as EOF does
}

// data serves a route that answers with bytes and ends with the trailer.
func (s *server) data(f func(context.Context, *request, *dataWriter) error) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		r := newRequest(w, req)
		r.addForm(w, req, bodyBytesMax)
		ctx, cancel := r.deadline(req.Context())
		defer cancel()
		ctx = r.patience(ctx, nil)
		s.resolveRef(ctx, r.params)

		out := &dataWriter{w: w}
		err := s.judge(ctx, r, f(ctx, r, out))
		out.end()

		// Before the header is sent, an error can still be an HTTP status. Afterwards only the trailer can carry it.
		if !out.started {
			if err != nil {
				r.out.end(nil, err)
				return
			}
			out.begin("")
		}
		setTrailer(w.Header(), err)
	}
}

// dataWriter is the body of a route that answers with bytes.
type dataWriter struct {
	w http.ResponseWriter

	mu      sync.Mutex // held during Write, which the node may have abandoned at a deadline
	started bool
	ended   bool
}

// end waits for a Write in progress and refuses later ones: the response is the handler's again.
func (d *dataWriter) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ended = true
}

// begin sends the header, so that the client knows that the wait is over.
func (d *dataWriter) begin(contentType string) {
	d.started = true
	d.w.Header().Set("Trailer", resultTrailer)
	if contentType != "" {
		d.w.Header().Set("Content-Type", contentType)
	}
	d.w.WriteHeader(http.StatusOK)
	_ = http.NewResponseController(d.w).Flush() // the first write reports a broken connection
}

// setRange announces and returns the size of a part of a file. A negative length reaches to the end.
func (d *dataWriter) setRange(size, offset, length int64) int64 {
	rest := max(0, size-offset)
	if length >= 0 {
		rest = min(rest, length)
	}
	d.w.Header().Set(sizeHeader, strconv.FormatInt(rest, 10))
	return rest
}

func (d *dataWriter) Write(b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended {
		return 0, io.ErrClosedPipe
	}
	if !d.started {
		d.begin("application/octet-stream")
	}
	return d.w.Write(b)
}

// judge records a route's error in the trace and the log, and returns it. After the request's deadline it returns a
// timeout instead and logs nothing, because parts of the node report only a cancelled context.
func (s *server) judge(ctx context.Context, r *request, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		e := *Explain(context.DeadlineExceeded)
		e.Message = fmt.Sprintf("timed out after %s: %v", r.text("timeout"), err)
		e.cause = err
		tracing.Fail(ctx, int(e.Code))
		return &e
	}

	e := Explain(err)
	tracing.Fail(ctx, int(e.Code))
	if e.Code == CodeFull {
		s.options.Logger.Info("control API refused a request: storage is full", "route", r.http.URL.Path, "hint", e.Hint)
	}
	if r.http.Context().Err() == nil {
		s.options.Logger.Debug("control request failed", "route", r.http.URL.Path, "err", e)
	}
	return err
}

type shutdownKey struct{}

// announceShutdown tells the endless requests of a server when it shuts down.
func announceShutdown(s *http.Server) *http.Server {
	stopping, stop := context.WithCancel(context.Background())
	s.RegisterOnShutdown(stop)
	s.BaseContext = func(net.Listener) context.Context {
		return context.WithValue(context.Background(), shutdownKey{}, stopping)
	}
	return s
}

// endless wraps a route that streams until its client leaves. It ends with node.ErrClosed when the server begins to
// shut down, which would otherwise wait for it.
func endless(f handler) handler {
	return func(ctx context.Context, r *request) (any, error) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		if stopping, ok := ctx.Value(shutdownKey{}).(context.Context); ok {
			defer context.AfterFunc(stopping, func() { cancel(node.ErrClosed) })()
		}
		result, err := f(ctx, r)
		if context.Cause(ctx) == node.ErrClosed {
			return nil, node.ErrClosed
		}
		return result, err
	}
}
