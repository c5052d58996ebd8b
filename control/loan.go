package control

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/control/internal/fdpass"
)

// A loan is a connection on which a client lends open files to one request. The daemon never opens a path for a
// client, so a client cannot make it read or write a file that the client may not.
//
// POST /api/v1/loan answers with the loan's ID in a header, and the connection then speaks fdpass. The request that
// takes the files names the ID in its parameter "loan".
const (
	routeLoan  = "loan"
	loanHeader = "P2pnode-Loan"
	// loansMax bounds the loans that no request has claimed, and loanTime their wait.
	loansMax = 64
	loanTime = time.Minute
)

// errNoLoan refuses a connection that cannot carry open files.
func errNoLoan() *Error {
	return &Error{Code: CodeAuth, Message: "use files in place: " + fdpass.ErrUnsupported.Error(), cause: fdpass.ErrUnsupported,
		Hint: "use the daemon's socket instead of its TCP port; on Windows, stop the daemon first"}
}

// loans holds the loans that no request has claimed yet.
type loans struct {
	mu      sync.Mutex
	waiting map[string]*fdpass.Conn
}

// add returns the ID of a new loan, or "" if there are too many.
func (l *loans) add(c *fdpass.Conn) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) >= loansMax {
		return ""
	}
	if l.waiting == nil {
		l.waiting = make(map[string]*fdpass.Conn)
	}
	id := rand.Text()
	l.waiting[id] = c
	time.AfterFunc(loanTime, func() {
		if c := l.take(id); c != nil {
			c.Close()
		}
	})
	return id
}

func (l *loans) take(id string) *fdpass.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.waiting[id]
	delete(l.waiting, id)
	return c
}

func overTCP(r *http.Request) bool {
	_, tcp := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return tcp
}

// loan turns the request's connection into a loan.
func (s *server) loan(w http.ResponseWriter, r *http.Request) {
	if overTCP(r) {
		(&stream{w: w}).end(nil, errNoLoan())
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		(&stream{w: w}).end(nil, errNoLoan())
		return
	}

	// After Hijack, net/http no longer writes the response.
	id := ""
	if files, err := fdpass.New(conn); err == nil {
		id = s.loans.add(files)
	}
	if id == "" {
		_, _ = io.WriteString(conn, "HTTP/1.1 503 Service Unavailable\r\n\r\n") // the close says as much
		conn.Close()
		return
	}
	// If the client is gone, the loan expires.
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\n%s: %s\r\n\r\n", loanHeader, id)
}

// borrow claims the loan that a request names. The caller closes it.
func (s *server) borrow(p *params) (*fdpass.Conn, error) {
	if c := s.loans.take(p.text("loan")); c != nil {
		return c, nil
	}
	p.refuse("loan", errors.New("no such loan is waiting"))
	return nil, p.err
}

// lend opens a loan. The caller closes it when the request that names id has ended. The error matches
// fdpass.ErrUnsupported over TCP and on Windows.
func (c *Client) lend(ctx context.Context) (files *fdpass.Conn, id string, err error) {
	conn, err := c.dial(ctx)
	if err != nil {
		return nil, "", unreachable(ctx, routeLoan, err)
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var header http.Header
	if files, err = fdpass.New(conn); err != nil {
		err = errNoLoan()
	} else {
		header, err = c.switchProtocols(ctx, conn, bufio.NewReader(conn), routeLoan, nil) // the daemon sends no more until it has a file
	}
	if err != nil {
		conn.Close()
		return nil, "", err
	}
	return files, header.Get(loanHeader), nil
}

// switchProtocols calls a route that takes over its connection, and returns the answer's header.
func (c *Client) switchProtocols(ctx context.Context, w io.Writer, r *bufio.Reader, route string, query url.Values) (http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.origin+c.prefix+route, nil)
	if err != nil {
		return nil, unreachable(ctx, route, err)
	}
	req.URL.RawQuery = query.Encode()
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if err := req.Write(w); err != nil {
		return nil, unreachable(ctx, route, err)
	}
	resp, err := http.ReadResponse(r, req)
	if err != nil {
		return nil, unreachable(ctx, route, err)
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusSwitchingProtocols:
		return resp.Header, nil
	case resp.Header.Get("Content-Type") == typeEvents:
		return nil, readEvents(resp.Body, nil, nil)
	}
	return nil, foreignAnswer(route, resp)
}
