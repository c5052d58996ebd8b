package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// Client is a client of one node's control API. It is safe for concurrent use. Errors from the server have type
// *Error.
//
// A daemon with a lower [Revision] refuses every call with CodeUnreachable, except [Client.Status], [Client.Stop] and
// [Client.Backup].
type Client struct {
	assembler

	origin string // scheme and host
	prefix string // of the routes
	token  string
	http   *http.Client
	dial   func(context.Context) (net.Conn, error)
	stop   func() error // of the server, with Local

	ticket atomic.Pointer[url.Values] // the query of the last tickets/open, for reopenTicket
}

// assembler gives the command line [assemble.Of]. The alias keeps the embedded field unexported.
type assembler = assemble.Handle[Ref]

func newClient(origin, token string, dial func(context.Context) (net.Conn, error)) *Client {
	t := &http.Transport{
		DialContext:        func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		ReadBufferSize:     bufferSize,
		WriteBufferSize:    bufferSize,
		DisableCompression: true,
		IdleConnTimeout:    time.Minute,
	}
	c := &Client{origin: origin, prefix: checkedPrefix(), token: token, dial: dial, http: &http.Client{Transport: t}}
	c.assembler = assemble.NewHandle(c.assemble)
	return c
}

// unbuffered returns a client for streams that last long and carry little. It needs no Close.
func (c *Client) unbuffered() *Client {
	light := newClient(c.origin, c.token, c.dial)
	light.prefix = c.prefix
	t := light.http.Transport.(*http.Transport)
	t.ReadBufferSize = 0
	t.WriteBufferSize = 0
	t.DisableKeepAlives = true
	return light
}

// Close closes the client's connections and, after Local, the server.
func (c *Client) Close() error {
	c.http.CloseIdleConnections()
	if c.stop == nil {
		return nil
	}
	return c.stop()
}

// do sends a request. An error answer is returned as its *Error.
func (c *Client) do(ctx context.Context, method, route string, query url.Values, body io.Reader, contentType string) (*http.Response, error) {
	if t := c.transferOf(ctx, method, route, query); t != nil && body == nil {
		return t.data(ctx)
	}
	return c.send(ctx, method, route, query, body, contentType)
}

// send is do with a single attempt: it does not wait for a lost daemon.
func (c *Client) send(ctx context.Context, method, route string, query url.Values, body io.Reader, contentType string) (*http.Response, error) {
	u := c.origin + c.prefix + route
	if len(query) > 0 {
		u += "?" + query.Encode()
		if len(u) > headerBytesMax {
			return nil, queryTooLong(route, query)
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, u, body)
	if err != nil {
		return nil, fmt.Errorf("call %s: %w", route, err)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}

	resp, err := c.http.Do(req)
	if err != nil {
		return nil, unreachable(ctx, route, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}

	// The API sends its errors as events. Any other body is not from one of its routes.
	defer resp.Body.Close()
	if resp.Header.Get("Content-Type") != typeEvents {
		return nil, foreignAnswer(route, resp)
	}
	return nil, readEvents(resp.Body, nil, nil)
}

// queryTooLong names the longest parameter of a request that the daemon would refuse unread.
func queryTooLong(route string, query url.Values) *Error {
	size := func(name string) int { return len(strings.Join(query[name], "")) }
	longest := slices.MaxFunc(slices.Sorted(maps.Keys(query)), func(a, b string) int { return size(a) - size(b) })
	return &Error{Code: CodeUsage,
		Message: fmt.Sprintf("call %s: the arguments exceed %d KiB in a URL: %s has %d bytes", route, headerBytesMax>>10, longest, size(longest)),
		Hint:    "shorten it, or give fewer arguments at a time"}
}

// unreachable explains a failed connection: by the caller's cancellation if ctx has ended, else as a lost daemon.
func unreachable(ctx context.Context, route string, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("call %s: %w", route, context.Cause(ctx))
	}
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err // without the URL, which means nothing to a user
	}
	return &Error{Code: CodeUnreachable, Message: fmt.Sprintf("call %s: %v", route, err), Retryable: true,
		Hint: "check the daemon's log", cause: err}
}

// call sends a request without a body and reads the events of its answer.
func (c *Client) call(ctx context.Context, method, route string, query url.Values, on listener, result any) error {
	if t := c.transferOf(ctx, method, route, query); t != nil {
		return t.events(ctx, on, result)
	}
	resp, err := c.do(ctx, method, route, query, nil, "")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return interrupted(ctx, readEvents(resp.Body, on, result))
}

// interrupted replaces an error with the cause of ctx if that has ended, since cancelling also breaks the stream.
func interrupted(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func get[T any](ctx context.Context, c *Client, route string, query url.Values) (v T, err error) {
	err = c.call(ctx, http.MethodGet, route, query, nil, &v)
	return v, err
}

func post[T any](ctx context.Context, c *Client, route string, query url.Values) (v T, err error) {
	err = c.call(ctx, http.MethodPost, route, query, nil, &v)
	return v, err
}

// command is post for a route without a result.
func (c *Client) command(ctx context.Context, route string, query url.Values) error {
	return c.call(ctx, http.MethodPost, route, query, nil, nil)
}

// postBody is post with a body, which streams.
func postBody[T any](ctx context.Context, c *Client, route string, query url.Values, r io.Reader, contentType string) (v T, err error) {
	err = c.upload(ctx, route, query, readerBody(r), contentType, nil, &v)
	return v, err
}

// postForm sends the parameters in the body. It is for long ones, and for secrets, since errors and logs quote URLs.
func postForm[T any](ctx context.Context, c *Client, route string, form url.Values) (T, error) {
	return postBody[T](ctx, c, route, nil, strings.NewReader(form.Encode()), typeForm)
}

// errEnough ends a stream that the caller has stopped reading.
var errEnough = errors.New("enough")

// items yields the items of a stream as they come.
func items[T any](ctx context.Context, c *Client, route string, query url.Values) iter.Seq2[T, error] {
	return itemsBy[T](ctx, c, http.MethodGet, route, query)
}

// itemsBy calls a route with the given HTTP method, and yields the items of the answer as they arrive. An error comes
// last. Leaving the loop cancels the request.
func itemsBy[T any](ctx context.Context, c *Client, method, route string, query url.Values) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		hasLeft := false // the call's error may be that of ctx instead of errEnough
		err := c.call(ctx, method, route, query, func(kind string, line []byte) error {
			var v T
			if kind != kindItem {
				return nil
			}
			if err := json.Unmarshal(line, &v); err != nil {
				return err
			}
			if !yield(v, nil) {
				hasLeft = true
				return errEnough
			}
			return nil
		}, nil)
		if err != nil && !hasLeft {
			var none T
			yield(none, err)
		}
	}
}

// on makes a handler of one kind of event.
func on[T any](want string, f func(T)) listener {
	return func(kind string, line []byte) error {
		if kind != want || f == nil {
			return nil
		}
		var v T
		if err := json.Unmarshal(line, &v); err != nil {
			return err
		}
		f(v)
		return nil
	}
}

func setFlag(q url.Values, name string, on bool) {
	if on {
		q.Set(name, "true")
	}
}

func withTimeout(q url.Values, timeout time.Duration) url.Values {
	if timeout > 0 {
		q.Set("timeout", timeout.String())
	}
	return q
}
