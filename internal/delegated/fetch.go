package delegated

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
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
	// A provider that is busy is asked again busyRetriesMax times, if its Retry-After is at most busyWaitMax.
	busyRetriesMax = 3
	busyWaitMax    = 5 * time.Second
)

var (
	errSlow     = errors.New("the provider is too slow")
	errTooLarge = errors.New("the response is larger than any block")
)

// busyError is the status 429 or 503.
type busyError struct{ wait time.Duration }

func (e *busyError) Error() string { return fmt.Sprintf("the server is busy for %s", e.wait) }

func busyOf(r *http.Response) error {
	if r.StatusCode != http.StatusTooManyRequests && r.StatusCode != http.StatusServiceUnavailable {
		return nil
	}
	seconds, _ := strconv.ParseUint(r.Header.Get("Retry-After"), 10, 16) // a date counts as one second
	return &busyError{min(time.Duration(max(seconds, 1))*time.Second, backoffMax)}
}

func checkRedirect(r *http.Request, via []*http.Request) error {
	if len(via) > redirectsMax {
		return fmt.Errorf("more than %d redirects", redirectsMax)
	}
	r.Header.Del("Referer")
	return nil
}

// Fetch returns a verified block from the provider at a URL that Split has returned. The error matches
// block.ErrNotFound if the provider lacks the block. Any other failure backs the provider off.
func (c *Client) Fetch(ctx context.Context, url string, want cid.Cid) (block.Block, error) {
	s := c.servers.of(url)
	leave, err := s.enter(ctx)
	if err != nil {
		return block.Block{}, fmt.Errorf("fetch %s from %s: %w", want, url, err)
	}
	defer leave()
	b, err := c.fetchPatiently(ctx, url, want)
	if err == nil {
		s.succeed()
		c.blocks.Add(1)
		c.bytes.Add(uint64(b.Size()))
		return b, nil
	}
	if ctx.Err() == nil && !errors.Is(err, block.ErrNotFound) && !errors.Is(err, ErrWithheld) {
		var least time.Duration
		if busy, ok := errors.AsType[*busyError](err); ok {
			least = busy.wait
		} else if errors.As(err, new(*block.MismatchError)) || errors.Is(err, errTooLarge) {
			least = corruptBackoff
			c.corrupt.Add(1)
		}
		if c.failed.Add(1); s.fail(least) {
			c.o.Logger.Info("backing off an HTTP provider", "url", url, "err", err)
		}
	}
	return block.Block{}, fmt.Errorf("fetch %s from %s: %w", want, url, err)
}

// fetchPatiently repeats a request that a rate limit has turned away.
func (c *Client) fetchPatiently(ctx context.Context, url string, want cid.Cid) (block.Block, error) {
	for retries := 0; ; retries++ {
		b, err := c.fetchOnce(ctx, url, want)
		busy, ok := errors.AsType[*busyError](err)
		if !ok || retries == busyRetriesMax || busy.wait > busyWaitMax {
			return b, err
		}
		select {
		case <-time.After(busy.wait):
		case <-ctx.Done():
			return b, ctx.Err()
		}
	}
}

func (c *Client) fetchOnce(ctx context.Context, url string, want cid.Cid) (block.Block, error) {
	release, err := acquire(ctx, c.downloads)
	if err != nil {
		return block.Block{}, err
	}
	defer release()
	if c.o.Withholds(want) { // asked last, since the answer may change during a wait
		return block.Block{}, ErrWithheld
	}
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
		return block.Block{}, cmp.Or(context.Cause(ctx), err)
	}
	defer response.Body.Close()
	if err := checkStatus(response, want); err != nil {
		return block.Block{}, err
	}
	body.Reader = io.LimitReader(response.Body, block.SizeMax+1)
	data, err := io.ReadAll(body)
	switch {
	case err != nil:
		return block.Block{}, cmp.Or(context.Cause(ctx), err)
	case len(data) > block.SizeMax:
		return block.Block{}, errTooLarge
	}
	return block.Verify(want, data)
}

func checkStatus(r *http.Response, want cid.Cid) error {
	switch r.StatusCode {
	case http.StatusOK:
		if r.ContentLength > block.SizeMax {
			return errTooLarge
		}
		return nil
	case http.StatusNotFound, http.StatusGone, http.StatusUnavailableForLegalReasons:
		return &block.NotFoundError{Cid: want}
	}
	return cmp.Or(busyOf(r), fmt.Errorf("status %d", r.StatusCode))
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
