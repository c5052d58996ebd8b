package control

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
)

// Data is a response body. Read returns io.EOF only if the body is complete.
type Data struct {
	Size int64 // bytes, from the response header; -1 if unknown

	ctx  func() error // the cause of the caller's cancellation, or nil
	resp *http.Response
	end  error // of the stream, once it is reached
}

func (c *Client) data(ctx context.Context, route string, query url.Values) (*Data, error) {
	resp, err := c.do(ctx, http.MethodGet, route, query, nil, "")
	if err != nil {
		return nil, err
	}
	return newData(ctx, resp), nil
}

func newData(ctx context.Context, resp *http.Response) *Data {
	d := &Data{Size: -1, resp: resp, ctx: func() error { return context.Cause(ctx) }}
	if n, err := strconv.ParseInt(resp.Header.Get(sizeHeader), 10, 64); err == nil {
		d.Size = n
	}
	return d
}

// Read implements io.Reader.
func (d *Data) Read(p []byte) (int, error) {
	if d.end != nil {
		return 0, d.end
	}
	n, err := d.resp.Body.Read(p)
	if err != nil {
		d.end = d.verdict(err)
		err = d.end
	}
	return n, err
}

// verdict turns the error that ended the body into the outcome of the request: io.EOF if the trailer holds a result,
// else an error. A missing trailer means that the response was cut off.
func (d *Data) verdict(err error) error {
	if cause := d.ctx(); cause != nil {
		return cause
	}
	last := d.resp.Trailer.Get(resultTrailer)
	if err != io.EOF || last == "" {
		return truncated(err)
	}
	if err := readEvents(strings.NewReader(last), nil, nil); err != nil {
		return err
	}
	return io.EOF
}

// Finish discards the rest of the body and returns the server's error, if any. Call it after a decoder has failed,
// to learn the cause.
func (d *Data) Finish() error {
	_, err := io.Copy(io.Discard, d)
	return err
}

// Close abandons the rest of the response.
func (d *Data) Close() error { return d.resp.Body.Close() }

// upload sends b while it reads the events of the answer.
func (c *Client) upload(ctx context.Context, route string, query url.Values, b *body, contentType string, on listener, result any) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	resp, err := c.do(ctx, http.MethodPost, route, query, b, contentType)
	if err == nil {
		defer resp.Body.Close()
		err = interrupted(ctx, readEvents(resp.Body, on, result))
	}
	if cause := b.failure(); err != nil && cause != nil {
		return cause // the server has seen only a broken body
	}
	return err
}

// body is a request body that write produces. net/http calls WriteTo, which needs no buffer in between; Read serves
// other callers through a pipe.
type body struct {
	write func(io.Writer) error

	mu   sync.Mutex // guards the following fields
	pipe *io.PipeReader
	err  error // of write's source, not of the connection
}

func readerBody(r io.Reader) *body {
	return &body{write: func(w io.Writer) error {
		_, err := io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r}, make([]byte, 1<<20))
		return err
	}}
}

func (b *body) WriteTo(w io.Writer) (int64, error) {
	to := &sink{w: w}
	err := b.write(to)
	if err == io.EOF { // net/http would take it for the end of the body
		err = fmt.Errorf("read upload: %w", err)
	}
	if err != nil && to.err == nil {
		b.mu.Lock()
		b.err = err
		b.mu.Unlock()
	}
	return to.n, err
}

// failure returns the error of write, unless the connection caused it.
func (b *body) failure() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}

func (b *body) Read(p []byte) (int, error) {
	b.mu.Lock()
	if b.pipe == nil {
		r, w := io.Pipe()
		b.pipe = r
		go func() { // ends with Close at the latest
			_, err := b.WriteTo(w)
			w.CloseWithError(err)
		}()
	}
	pipe := b.pipe
	b.mu.Unlock()
	return pipe.Read(p)
}

func (b *body) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pipe != nil {
		return b.pipe.Close()
	}
	return nil
}

// sink counts the bytes written to w, and records a write error.
type sink struct {
	w   io.Writer
	n   int64
	err error
}

func (s *sink) Write(p []byte) (int, error) {
	n, err := s.w.Write(p)
	s.n += int64(n)
	if err != nil {
		s.err = err
	}
	return n, err
}
