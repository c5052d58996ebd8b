package tracing

import (
	"cmp"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.opentelemetry.io/otel/trace"
)

// sentMax is the size of each generation of a sentLog; both together take about 4 MB.
const sentMax = 1 << 14

// A sentLog remembers the latest blocks served, until a receipt claims them.
type sentLog struct {
	mu          sync.Mutex // guards the maps and their values
	recent, old map[sentKey]*sentBlock
}

type sentKey struct {
	to    peer.ID
	block blockID
}

type sentBlock struct {
	size    int
	began   time.Time
	writing bool
	took    time.Duration
}

// Sending notes that a block is about to be written to a peer. It is an exchange.SendObserver.
func (t *Tracer) Sending(to peer.ID, c cid.Cid, size int) (ended func()) {
	if !t.sharesWith(to) {
		return nil
	}
	l, b := &t.sent, &sentBlock{size: size, began: time.Now(), writing: true}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.recent == nil || len(l.recent) == sentMax {
		l.recent, l.old = make(map[sentKey]*sentBlock), l.recent
	}
	l.recent[sentKey{to, idOf(c)}] = b
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		b.writing, b.took = false, time.Since(b.began)
	}
}

// claim removes the blocks of r from the log and sums them up.
func (l *sentLog) claim(r receipt) (x transfer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range r.blocks {
		key := sentKey{r.peer, id}
		b := cmp.Or(l.recent[key], l.old[key])
		if b == nil {
			continue
		}
		delete(l.recent, key)
		delete(l.old, key)
		if b.writing { // the rest of its reply is still on the way
			b.took = time.Since(b.began)
		}
		x.add(b.began, b.began.Add(b.took), b.size)
	}
	return x
}

// recordServe records a span for the blocks of r that really were sent to its peer.
// The peer chooses the parent's IDs; times and counts are this node's own.
func (t *Tracer) recordServe(r receipt) {
	if x := t.sent.claim(r); x.blocks > 0 && t.serves.Allow() {
		t.record(r.parent, "serve", trace.SpanKindServer, r.peer, x)
	}
}
