package tracing

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

// sourcesMax is how many of a fetch's sources get a span.
const sourcesMax = 32

type fetchState int

const (
	local    fetchState = iota // the store has had every block so far
	fetching                   // the span is open
	ended
)

// A Fetch traces one session. On a nil Fetch, Read and Missing do nothing.
type Fetch struct {
	t       *Tracer
	request trace.Span
	tagged  sync.Once

	mu      sync.Mutex // guards the following fields
	state   fetchState
	span    trace.Span
	missing cid.Cid // the block that opened the span
	total   transfer
	sources map[peer.ID]*source
}

type source struct {
	transfer
	unreported []blockID
}

// NewFetch traces a session that ends with ctx. It returns nil if ctx has no sampled trace.
func (t *Tracer) NewFetch(ctx context.Context) *Fetch {
	if !t.records(ctx) {
		return nil
	}
	f := &Fetch{t: t, request: trace.SpanFromContext(ctx), sources: make(map[peer.ID]*source)}
	context.AfterFunc(ctx, f.end)
	return f
}

// Read notes that the session reads c. Only the first CID is recorded: it is the
// root, and blocks below a secret root are secret too.
func (f *Fetch) Read(c cid.Cid) {
	if f != nil {
		f.tagged.Do(func() { f.t.tag(f.request, c) })
	}
}

// Missing notes that c has to come from the network. The first call opens the span.
func (f *Fetch) Missing(c cid.Cid) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.state == local {
		f.state, f.missing = fetching, c
		f.span = f.t.child(f.request.SpanContext(), "fetch", trace.WithSpanKind(trace.SpanKindClient))
		f.t.fetches.LoadOrStore(c, f)
	}
}

// Received notes that a block has arrived. It does not block.
func (f *Fetch) Received(from peer.ID, c cid.Cid, size int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.state != fetching {
		return
	}
	now := time.Now()
	f.total.add(now, now, size)

	s := f.sources[from]
	if s == nil {
		if len(f.sources) == sourcesMax {
			return
		}
		s = new(source)
		f.sources[from] = s
	}
	s.add(now, now, size)

	if f.t.sharesWith(from) {
		s.unreported = append(s.unreported, idOf(c))
		if len(s.unreported) == receiptBlocksMax {
			f.report(from, s)
		}
	}
}

// report queues a receipt for the unreported blocks of a source.
func (f *Fetch) report(to peer.ID, s *source) {
	select {
	case f.t.receipts <- receipt{peer: to, parent: f.span.SpanContext(), blocks: s.unreported}:
	default: // losing a span is better than delaying a fetch
	}
	s.unreported = nil
}

func (f *Fetch) end() {
	f.mu.Lock()
	was := f.state
	f.state = ended // from here on, nothing else changes f
	f.mu.Unlock()
	if was != fetching {
		return
	}
	f.t.fetches.CompareAndDelete(f.missing, f)
	for p, s := range f.sources {
		f.t.record(f.span.SpanContext(), "receive", trace.SpanKindInternal, p, s.transfer)
		if len(s.unreported) > 0 {
			f.report(p, s)
		}
	}
	f.span.SetAttributes(keyBlocks.Int(f.total.blocks), keyBytes.Int64(f.total.bytes))
	f.span.End()
}

// A Finder searches for the providers of a block.
type Finder interface {
	FindProviders(context.Context, cid.Cid) iter.Seq2[peer.AddrInfo, error]
}

// Finder wraps inner so that searches for the first missing block of a fetch join its
// trace. They are matched by CID because the exchange shares searches among sessions.
func (t *Tracer) Finder(inner Finder) Finder { return finder{t, inner} }

type finder struct {
	t     *Tracer
	inner Finder
}

// FindProviders passes on the providers that the inner Finder yields. If a traced fetch waits for c, the search becomes
// a span of its trace, with the number of providers found.
func (f finder) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	providers := f.inner.FindProviders(ctx, c)
	fetch, ok := f.t.fetches.Load(c)
	if !ok {
		return providers
	}
	return func(yield func(peer.AddrInfo, error) bool) {
		span := f.t.child(fetch.(*Fetch).span.SpanContext(), "find providers")
		defer span.End()
		found := 0
		for p, err := range providers {
			if err == nil {
				found++
			}
			if !yield(p, err) {
				break
			}
		}
		span.SetAttributes(attribute.Int("p2pnode.providers", found))
	}
}
