// Package tracing records OpenTelemetry spans for requests to a node, and joins the
// spans of serving peers to the trace of the peer that fetched. It uses only the
// OpenTelemetry API; package otlp exports the spans.
//
// Traces start in Control and Gateway. Everything else adds to the sampled trace in
// its context and does nothing without one.
//
// Invariant: trace IDs are exchanged only with peers the operator has named, and no
// span holds a path, a client's address or an error message.
package tracing

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/time/rate"
)

const scope = "github.com/p2pnode/p2pnode"

// AnyPeer stands for every peer in Options.Peers.
const AnyPeer = "*"

const (
	keyCID    attribute.Key = "p2pnode.cid"
	keyPeer   attribute.Key = "p2pnode.peer"
	keyBlocks attribute.Key = "p2pnode.blocks"
	keyBytes  attribute.Key = "p2pnode.bytes"
)

// Gateway clients, and separately peers, are traced at this rate at most, so that
// neither can flood the collector. The burst covers one web page.
const (
	remoteRate  = 10 // per second
	remoteBurst = 100
)

// Options configures a Tracer.
type Options struct {
	Provider trace.TracerProvider // nil turns tracing off
	Peers    []string             // IDs of the peers that share traces with this one, or AnyPeer
	Secret   func(cid.Cid) bool   // reports CIDs that must not be recorded; nil means none
}

// A Tracer records the spans of one node. On a nil Tracer, Do, Tag and NewFetch do nothing.
type Tracer struct {
	tracer   trace.Tracer
	secret   func(cid.Cid) bool
	peers    map[peer.ID]bool
	anyPeer  bool
	receipts chan receipt // to be sent
	serves   *rate.Limiter
	sent     sentLog
	fetches  sync.Map // from the first missing CID of a running fetch to its *Fetch
}

// New returns a Tracer, or nil if tracing is off.
func New(o Options) (*Tracer, error) {
	if o.Provider == nil {
		return nil, nil
	}
	t := &Tracer{
		tracer:   o.Provider.Tracer(scope),
		secret:   o.Secret,
		peers:    make(map[peer.ID]bool),
		receipts: make(chan receipt, receiptsMax),
		serves:   rate.NewLimiter(remoteRate, remoteBurst),
	}
	for _, text := range o.Peers {
		if text == AnyPeer {
			t.anyPeer = true
			continue
		}
		p, err := peer.Decode(text)
		if err != nil {
			return nil, fmt.Errorf("share traces with %q: %w", text, err)
		}
		t.peers[p] = true
	}
	return t, nil
}

func (t *Tracer) sharesWith(p peer.ID) bool { return t.anyPeer || t.peers[p] }

func (t *Tracer) records(ctx context.Context) bool {
	return t != nil && trace.SpanContextFromContext(ctx).IsSampled()
}

// Do runs f as a span of the trace in ctx.
func (t *Tracer) Do(ctx context.Context, name string, f func() error) error {
	if !t.records(ctx) {
		return f()
	}
	_, span := t.tracer.Start(ctx, name)
	defer span.End()
	err := f()
	if err != nil {
		span.SetStatus(codes.Error, "")
	}
	return err
}

// Tag records c as the subject of the span in ctx, unless c is secret.
func (t *Tracer) Tag(ctx context.Context, c cid.Cid) {
	if t.records(ctx) {
		t.tag(trace.SpanFromContext(ctx), c)
	}
}

func (t *Tracer) tag(span trace.Span, c cid.Cid) {
	if c.Prefix().MhType == multihash.IDENTITY { // such a CID is the content itself
		return
	}
	if t.secret == nil || !t.secret(c) {
		span.SetAttributes(keyCID.String(c.String()))
	}
}

// A transfer sums up the blocks that went to or came from one peer.
type transfer struct {
	first, last time.Time
	blocks      int
	bytes       int64
}

func (x *transfer) add(began, ended time.Time, size int) {
	if x.blocks == 0 || began.Before(x.first) {
		x.first = began
	}
	if ended.After(x.last) {
		x.last = ended
	}
	x.blocks++
	x.bytes += int64(size)
}

// record records a finished transfer as a child of parent.
func (t *Tracer) record(parent trace.SpanContext, name string, kind trace.SpanKind, p peer.ID, x transfer) {
	span := t.child(parent, name, trace.WithSpanKind(kind), trace.WithTimestamp(x.first),
		trace.WithAttributes(keyPeer.String(p.String()), keyBlocks.Int(x.blocks), keyBytes.Int64(x.bytes)))
	span.End(trace.WithTimestamp(x.last))
}

func (t *Tracer) child(parent trace.SpanContext, name string, o ...trace.SpanStartOption) trace.Span {
	_, span := t.tracer.Start(trace.ContextWithSpanContext(context.Background(), parent), name, o...)
	return span
}
