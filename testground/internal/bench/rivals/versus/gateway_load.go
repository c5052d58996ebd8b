package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// readSize is how many bytes of a response the load reads at once.
const readSize = 256 << 10

// A request is a GET, and the size of the body that must come.
type request struct {
	path   string
	size   int // bytes; a chunked body, such as a CAR, may be longer
	from   int64
	ranged bool
}

// load asks one HTTP server, over connections that stay open. It speaks just enough HTTP/1.1 to cost little beside the
// server that it measures.
type load struct {
	addr    string
	conns   int
	request func(number int) request
}

// run makes count requests, or as many as begin within the duration, and returns how many were answered per second.
func (l load) run(ctx context.Context, count int, duration time.Duration) (float64, error) {
	start := time.Now()
	var begun, answered atomic.Int64
	errs := make([]error, l.conns)
	var all sync.WaitGroup
	for i := range l.conns {
		all.Go(func() {
			errs[i] = l.connect(ctx, func(ask func(request) error) error {
				for n := begun.Add(1); n <= int64(count) && time.Since(start) < duration; n = begun.Add(1) {
					if err := ask(l.request(int(n))); err != nil {
						return err
					}
					answered.Add(1)
				}
				return nil
			})
		})
	}
	all.Wait()
	return float64(answered.Load()) / time.Since(start).Seconds(), errors.Join(errs...)
}

// connect lends f a way to make requests on a new connection.
func (l load) connect(ctx context.Context, f func(ask func(request) error) error) error {
	conn, err := net.Dial("tcp", l.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	in := bufio.NewReaderSize(conn, readSize)
	var out []byte
	return f(func(r request) error {
		out = fmt.Appendf(out[:0], "GET %s HTTP/1.1\r\nHost: %s\r\n", r.path, l.addr)
		if r.ranged {
			out = fmt.Appendf(out, "Range: bytes=%d-%d\r\n", r.from, r.from+int64(r.size)-1)
		}
		out = append(out, "\r\n"...)

		_, err := conn.Write(out)
		if err == nil {
			err = discardResponse(in, r.size)
		}
		if err != nil {
			return fmt.Errorf("ask %s for %s: %w", l.addr, r.path, err)
		}
		return nil
	})
}

// discardResponse reads a response, which must be a success with a body of want bytes.
func discardResponse(in *bufio.Reader, want int) error {
	size, err := readHeader(in)
	switch {
	case err != nil:
		return err
	case size == want:
		_, err = in.Discard(size)
		return err
	case size >= 0:
		return fmt.Errorf("the body has %d bytes, want %d", size, want)
	}

	got, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, httputil.NewChunkedReader(in), make([]byte, readSize))
	if err != nil {
		return err
	}
	if got < int64(want) {
		return fmt.Errorf("the body has %d bytes, want at least %d", got, want)
	}
	_, err = in.ReadSlice('\n') // the empty trailer
	return err
}

// readHeader returns the Content-Length of a successful response, or -1 if it has none.
func readHeader(in *bufio.Reader) (size int, _ error) {
	status, err := in.ReadSlice('\n')
	if err != nil {
		return 0, err
	}
	if !bytes.HasPrefix(status, []byte("HTTP/1.1 20")) {
		return 0, fmt.Errorf("the status is %q", status)
	}

	for size = -1; err == nil; {
		var line []byte
		line, err = in.ReadSlice('\n')
		if len(line) <= len("\r\n") {
			break
		}
		if value, ok := bytes.CutPrefix(line, []byte("Content-Length:")); ok {
			size, err = strconv.Atoi(string(bytes.TrimSpace(value)))
		}
	}
	return size, err
}
