package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/node"
)

// daemonPause is the delay between attempts to reach a daemon that has gone away.
const daemonPause = 250 * time.Millisecond

// isTransfer reports whether a route takes the parameters wait and resumed, and may be repeated.
func isTransfer(route string) bool {
	switch route {
	case "get", "cat", "ls", "entry", "diff", "car/export", "pin/add", "pin/update", "doc/open", "progress", routeAssemble, routeOpenTicket:
		return true
	}
	return false
}

// A transfer is a request that waits for lost peers, and is repeated when the daemon is back after a restart.
type transfer struct {
	c             *Client
	method, route string
	query         url.Values
	patience      redial.Patience
	deadline      time.Time // of the parameter timeout; zero if there is none
	// open, unless nil, sends the request.
	open func(context.Context) (*http.Response, error)
}

// transferOf returns nil unless ctx has patience and the request is a transfer.
func (c *Client) transferOf(ctx context.Context, method, route string, query url.Values) *transfer {
	p := redial.PatienceOf(ctx)
	if p.Limit <= 0 || !isTransfer(route) {
		return nil
	}
	t := &transfer{c: c, method: method, route: route, query: url.Values{"wait": {p.Limit.String()}}, patience: p}
	maps.Copy(t.query, query)
	if timeout, _ := time.ParseDuration(query.Get("timeout")); timeout > 0 {
		t.deadline = time.Now().Add(timeout)
	}
	return t
}

func (t *transfer) send(ctx context.Context) (*http.Response, error) {
	if t.open != nil {
		return t.open(ctx)
	}
	if err := t.settleRef(ctx); err != nil {
		return nil, err
	}
	return t.c.send(ctx, t.method, t.route, t.query, nil, "")
}

// lostDaemon reports whether err means that the daemon has stopped or died. A client from Local has no daemon.
func (t *transfer) lostDaemon(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code == CodeUnreachable && e.Retryable && t.c.stop == nil
}

// resend repeats the request once the daemon, lost with the error why, is back.
func (t *transfer) resend(ctx context.Context, why error) (*http.Response, error) {
	t.query.Set("resumed", "true")
	for end := time.Now().Add(t.patience.Limit); time.Now().Before(end); {
		if t.route != "progress" { // the transfer that it follows may not have begun
			t.patience.Tell(redial.DaemonAway)
		}
		if !backoff.Sleep(ctx, daemonPause) {
			return nil, context.Cause(ctx)
		}

		// The caller's timeout covers all attempts, so each gets only the time that is left.
		if !t.deadline.IsZero() {
			left := time.Until(t.deadline).Round(time.Millisecond)
			if left <= 0 {
				return nil, fmt.Errorf("wait for the daemon to come back: %v: %w", why, context.DeadlineExceeded)
			}
			t.query.Set("timeout", left.String())
		}

		if t.lostDaemon(t.c.reopenTicket(ctx)) { // the request reports any other trouble with its ticket
			continue
		}
		if resp, err := t.send(ctx); !t.lostDaemon(err) {
			return resp, err
		}
	}
	return nil, fmt.Errorf("waited %s for the daemon to come back: %w", t.patience.Limit, why)
}

// reopenTicket hands the last ticket to a daemon that was restarted, which has forgotten how to reach its issuer.
func (c *Client) reopenTicket(ctx context.Context) error {
	if query := c.ticket.Load(); query != nil {
		return c.command(redial.WithPatience(ctx, redial.Patience{}), routeOpenTicket, *query)
	}
	return nil
}

const routeOpenTicket = "tickets/open"

// events is Client.call for a transfer.
func (t *transfer) events(ctx context.Context, on listener, result any) error {
	// A request is repeated only if its progress events show that the transfer had begun. The progress route, which
	// only watches another transfer, counts as begun from the start.
	begun := t.route == "progress"
	peek := func(kind string, line []byte) error {
		if p := (Progress{}); kind == kindProgress && json.Unmarshal(line, &p) == nil {
			begun = begun || p.Blocks > 0 || t.route == "doc/open"
			if s := redial.State(p.Phase); s == redial.PeerAway || s == redial.PeerSilent || s == redial.Moving {
				t.patience.Tell(s)
			}
		}
		if on == nil {
			return nil
		}
		return on(kind, line)
	}

	resp, err := t.send(ctx)
	for err == nil {
		err = interrupted(ctx, readEvents(resp.Body, peek, result))
		_ = resp.Body.Close() // it was only read
		if !begun || !t.lostDaemon(err) {
			break
		}
		resp, err = t.resend(ctx, err)
	}
	return err
}

// data sends a transfer that is answered with bytes. The body of the response spans restarts of the daemon.
func (t *transfer) data(ctx context.Context) (*http.Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	first, err := t.send(ctx)
	if err != nil {
		cancel()
		return nil, err
	}

	// The caller gets the first response's header, with a body and a trailer that cover all repetitions.
	whole := *first
	whole.Trailer = make(http.Header)
	whole.Body = &resumingBody{
		data: newData(ctx, first), trailer: whole.Trailer, cancel: cancel, table: crc32.MakeTable(crc32.Castagnoli),
		resend: func(why error) (*Data, error) {
			if !t.lostDaemon(why) {
				return nil, why
			}
			resp, err := t.resend(ctx, why)
			if err != nil {
				return nil, err
			}
			return newData(ctx, resp), nil
		},
	}
	return &whole, nil
}

// resumingBody joins the answers to repetitions of one request. Each starts from the beginning, which the daemon has
// in its repo by then, so the reader's files and pipes never see the break.
type resumingBody struct {
	data    *Data
	resend  func(why error) (*Data, error)
	cancel  context.CancelFunc
	trailer http.Header // receives the outcome of the whole transfer

	table     *crc32.Table
	delivered int64  // bytes
	sum       uint32 // of these
}

func (b *resumingBody) Read(p []byte) (int, error) {
	if b.trailer.Get(resultTrailer) != "" {
		return 0, io.EOF
	}

	n, err := b.data.Read(p)
	b.delivered += int64(n)
	b.sum = crc32.Update(b.sum, b.table, p[:n])
	switch {
	case err == nil || n > 0: // Data repeats its error
		return n, nil
	case err == io.EOF:
		maps.Copy(b.trailer, b.data.resp.Trailer)
		setTrailer(b.trailer, nil)
	default:
		if err := b.resume(err); err != nil {
			setTrailer(b.trailer, err)
		}
	}
	// No bytes yet: read from the new answer, or return io.EOF now that the trailer is set.
	return b.Read(p)
}

// resume replaces the answer that broke off with the error why. It skips the bytes that the reader already has, and
// compares their checksum, so that two different contents are never joined.
func (b *resumingBody) resume(why error) error {
	for {
		next, err := b.resend(why)
		if err != nil {
			return err
		}
		_ = b.data.Close() // it has ended
		b.data = next

		// If this answer breaks off too, its error is the next round's why.
		sum := crc32.New(b.table)
		_, why = io.CopyN(sum, next, b.delivered)
		differs := why == nil && sum.Sum32() != b.sum
		if why == io.EOF || differs {
			return &Error{Code: CodeUnreachable, Retryable: true, Hint: "repeat the command",
				Message: "resume transfer: the restarted daemon returned different data"}
		}
		if why == nil {
			return nil
		}
	}
}

// Close ends the request, and with it the current answer.
func (b *resumingBody) Close() error { b.cancel(); return nil }

// settleRef resolves a name in a transfer's ref once, so that a repeated request continues with the same content.
func (t *transfer) settleRef(ctx context.Context) error {
	ref := t.query.Get("ref")
	if !node.IsName(ref) {
		return nil
	}
	r, err := get[Resolved](ctx, t.c, "name/resolve", url.Values{"name": {ref}, "timeout": {t.query.Get("timeout")}})
	if err == nil {
		t.query.Set("ref", r.Path)
		t.query.Set(paramResolved, "true")
	}
	return err
}
