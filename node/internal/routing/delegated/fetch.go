package delegated

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

const (
	// answerTime is how long a provider may take to begin a block, which must then arrive at rateMin bytes/s. Peers
	// have about the same.
	answerTime = 15 * time.Second
	rateMin    = 100_000 / 8
	// redirectsMax is enough for a provider that hands blocks to a CDN.
	redirectsMax = 3
)

var (
	errSlow    = errors.New("the response is too slow")
	errCorrupt = errors.New("the response is not the requested block")
)

// statusError is a response that reports a failure.
type statusError struct {
	code       int
	retryAfter time.Duration
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d", e.code) }

func statusOf(r *http.Response) error {
	var wait time.Duration
	header := r.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(header); err == nil {
		wait = time.Until(date)
	}
	return &statusError{r.StatusCode, min(wait, backoffMax)}
}

// retryError is a failure after which the same request may succeed.
type retryError struct {
	error
	at time.Time
}

func (e retryError) Unwrap() error { return e.error }

// RetryAt returns the end of the provider's backoff.
func (e retryError) RetryAt() time.Time { return e.at }

// isPermanent reports whether a failed request would fail again.
func isPermanent(err error) bool {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.code < http.StatusInternalServerError && status.code != http.StatusTooManyRequests && status.code != http.StatusRequestTimeout
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return dns.IsNotFound
	}
	return errors.Is(err, errCorrupt) || errors.Is(err, errAddress) || errors.As(err, new(*tls.CertificateVerificationError))
}

func checkRedirect(r *http.Request, via []*http.Request) error {
	if len(via) > redirectsMax {
		return fmt.Errorf("more than %d redirects", redirectsMax)
	}
	r.Header.Del("Referer")
	return nil
}

// Fetch returns a verified block from the provider at a URL that Split has returned. The error matches
// block.ErrNotFound if the provider lacks or refuses the block. Any other failure backs the provider off, and has the method
// RetryAt unless it is permanent. No error names a CID: the cause of a backoff is shown to other callers.
func (c *Client) Fetch(ctx context.Context, url string, want cid.Cid) (block.Block, error) {
	s := c.servers.of(url)
	leave, err := s.enter(ctx)
	if err != nil {
		return block.Block{}, retryError{err, s.backoffEnd()}
	}
	defer leave()
	b, err := c.fetchOnce(ctx, url, want)
	switch {
	case err == nil:
		s.succeed()
		c.blocks.Add(1)
		c.bytes.Add(uint64(b.Size()))
		return b, nil
	case ctx.Err() != nil || errors.Is(err, block.ErrNotFound) || errors.Is(err, ErrWithheld):
		return b, err
	case errors.Is(err, errCorrupt):
		c.corrupt.Add(1)
	}
	c.failed.Add(1)
	if s.fail(err) {
		c.o.Logger.Info("backing off an HTTP provider", "url", url, "err", err)
	}
	if isPermanent(err) {
		return b, err
	}
	return b, retryError{err, s.backoffEnd()}
}

// fetchOnce requests a block from the HTTP provider at url, and verifies it.
func (c *Client) fetchOnce(ctx context.Context, url string, want cid.Cid) (block.Block, error) {
	release, err := acquire(ctx, c.downloads)
	if err != nil {
		return block.Block{}, err
	}
	defer release()
	if c.o.Withholds(want) { // asked last, since the answer may change during a wait
		return block.Block{}, ErrWithheld
	}

	// The timer cancels a request that is too slow. Errors prefer the context's cause, which is then errSlow.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body := &pacedBody{due: time.Now().Add(answerTime), timer: time.AfterFunc(answerTime, func() { cancel(errSlow) })}
	defer body.timer.Stop()

	// A gateway with subdomains would redirect CIDv0.
	target := url + "/ipfs/" + cid.NewCidV1(want.Type(), want.Hash()).String() + "?format=raw"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return block.Block{}, err
	}
	request.Header = http.Header{"Accept": {"application/vnd.ipld.raw"}, "Accept-Encoding": {"identity"}, "User-Agent": {userAgent}}
	response, err := c.toWeb.Do(request)
	if err != nil {
		return block.Block{}, cmp.Or(context.Cause(ctx), errors.Unwrap(err)) // without the URL
	}
	defer response.Body.Close()
	if err := checkStatus(response); err != nil {
		return block.Block{}, err
	}

	// One byte more than a block may have reveals an answer that is too long.
	body.Reader = io.LimitReader(response.Body, block.SizeMax+1)
	data, err := io.ReadAll(body)
	switch {
	case err != nil:
		return block.Block{}, cmp.Or(context.Cause(ctx), err)
	case len(data) > block.SizeMax:
		return block.Block{}, errCorrupt
	}

	b, err := block.Verify(want, data)
	if errors.As(err, new(*block.MismatchError)) {
		err = errCorrupt
	}
	return b, err
}

// checkStatus returns block.ErrNotFound for each answer that concerns only the requested block, so that it starts no backoff.
func checkStatus(r *http.Response) error {
	switch r.StatusCode {
	case http.StatusOK:
		if r.ContentLength > block.SizeMax {
			return errCorrupt
		}
		return nil
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusGone, http.StatusUnprocessableEntity,
		http.StatusUnavailableForLegalReasons:
		return block.ErrNotFound
	}
	if saysNotFound(r.Body) {
		return block.ErrNotFound
	}
	return statusOf(r)
}

// saysNotFound recognizes the texts with which providers report a missing block under another status, such as 500.
// They are those that Kubo knows (boxo, bitswap/network/httpnet).
func saysNotFound(body io.Reader) bool {
	const textSizeMax = 64
	text, _ := io.ReadAll(io.LimitReader(body, textSizeMax)) // without the text, the status counts
	known := []string{"ipld: could not find node", "peer does not have", "getting pieces containing cid", "failed to load root node"}
	return slices.ContainsFunc(known, func(start string) bool { return bytes.HasPrefix(text, []byte(start)) })
}

// pacedBody postpones a request's timeout for each byte that arrives.
type pacedBody struct {
	io.Reader
	due   time.Time
	timer *time.Timer
}

func (b *pacedBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.due = b.due.Add(time.Duration(n) * time.Second / rateMin)
	b.timer.Reset(min(time.Until(b.due), answerTime)) // a fast start does not pay for a long silence
	return n, err
}
