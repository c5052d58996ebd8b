package site

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
)

// Limits count by link and not by address, since all visitors of a host come from its proxy.
const (
	// downloadsMax is how many downloads of a link run at a time: enough for a class that watches a video.
	downloadsMax = 48
	// pagesMax is the same for pages, and again for thumbnails.
	pagesMax = 16
	// admittedMax is how many requests of a link run or wait. Only further ones are refused, since a browser does not
	// repeat a request.
	admittedMax = 4096
	// crowd is the number of downloads beyond which a new one does not read ahead, to save memory.
	crowd = 16
	// A link may get requestBurst requests at once, and requestsPerSec from then on.
	requestBurst, requestsPerSec = 200, 20
	// linksAtFullUse is the limit of all links together, as a multiple of one link's.
	linksAtFullUse = 2
	// stallMax is how long a client may take for one write. It can resume later.
	stallMax = 2 * time.Minute
)

// A class is a kind of request with a queue of its own, so that a page never waits for long downloads.
type class int

const (
	downloadClass class = iota
	pageClass
	thumbnailClass
	classes
)

// A Quota limits the requests of a link.
type Quota struct {
	admitted *semaphore.Weighted
	arrivals *rate.Limiter
	running  [classes]chan struct{}
}

// NewQuota returns the quota of one link.
func NewQuota() *Quota { return newQuota(1) }

func newQuota(links int) *Quota {
	q := &Quota{
		admitted: semaphore.NewWeighted(int64(links * admittedMax)),
		arrivals: rate.NewLimiter(rate.Limit(links*requestsPerSec), links*requestBurst),
	}
	for c, limit := range [classes]int{downloadClass: downloadsMax, pageClass: pagesMax, thumbnailClass: pagesMax} {
		q.running[c] = make(chan struct{}, links*limit)
	}
	return q
}

// enter waits for a request's turn. Unless it fails, leave must follow.
func (q *Quota) enter(ctx context.Context, c class) error {
	if !q.admitted.TryAcquire(1) {
		return errBusy
	}
	if c == thumbnailClass || q.arrivals.Wait(ctx) == nil { // one page has dozens of thumbnails
		select {
		case q.running[c] <- struct{}{}:
			return nil
		case <-ctx.Done():
		}
	}
	q.admitted.Release(1)
	return errBusy
}

func (q *Quota) leave(c class) {
	<-q.running[c]
	q.admitted.Release(1)
}

// readAhead returns the bytes that a new download may hold beyond its current block.
func (q *Quota) readAhead() int64 {
	if len(q.running[downloadClass]) > crowd {
		return writeSize
	}
	return readAheadMax
}

// paced asks for permission before each write of up to writeSize bytes, and counts them.
type paced struct {
	http.ResponseWriter
	sent   *atomic.Int64
	permit func(size int) error
}

func (p *paced) Write(b []byte) (total int, _ error) {
	for part := range slices.Chunk(b, writeSize) {
		if err := p.permit(len(part)); err != nil {
			return total, err
		}
		extendDeadline(p.ResponseWriter)
		n, err := p.ResponseWriter.Write(part)
		p.sent.Add(int64(n))
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// WriteHeader sets the deadline for the headers.
func (p *paced) WriteHeader(status int) {
	extendDeadline(p.ResponseWriter)
	p.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (p *paced) Unwrap() http.ResponseWriter { return p.ResponseWriter }

func extendDeadline(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(stallMax)) // Write reports a lost connection
}
