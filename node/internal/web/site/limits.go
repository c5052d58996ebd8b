package site

import (
	"net/http"
	"slices"
	"time"

	"golang.org/x/time/rate"
)

// Limits count by link and not by address, since all visitors of a host come from its proxy.
const (
	// requestsMax is how many requests of a link run at a time. Each may hold readAhead.
	requestsMax = 16
	// A link may get requestBurst requests at once, and requestsPerSec from then on.
	requestBurst, requestsPerSec = 200, 20
	// linksAtFullUse is the limit of all links together, as a multiple of one link's.
	linksAtFullUse = 2
	// stallMax is how long a client may take for one write. It can resume later.
	stallMax = 2 * time.Minute
)

// A Quota limits the requests of a link.
type Quota struct {
	running  chan struct{}
	arrivals *rate.Limiter
}

// NewQuota returns the quota of one link.
func NewQuota() *Quota { return newQuota(1) }

func newQuota(links int) *Quota {
	return &Quota{make(chan struct{}, links*requestsMax), rate.NewLimiter(rate.Limit(links*requestsPerSec), links*requestBurst)}
}

func (q *Quota) enter() bool {
	if !q.arrivals.Allow() {
		return false
	}
	select {
	case q.running <- struct{}{}:
		return true
	default:
		return false
	}
}

func (q *Quota) leave() { <-q.running }

// paced asks for permission before each write of up to writeSize bytes.
type paced struct {
	http.ResponseWriter
	permit func(size int) error
}

func (p *paced) Write(b []byte) (total int, _ error) {
	for part := range slices.Chunk(b, writeSize) {
		if err := p.permit(len(part)); err != nil {
			return total, err
		}
		extendDeadline(p.ResponseWriter)
		n, err := p.ResponseWriter.Write(part)
		if total += n; err != nil {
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
