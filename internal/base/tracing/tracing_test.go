package tracing

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
)

func recorder() (*tracetest.SpanRecorder, trace.TracerProvider) {
	r := tracetest.NewSpanRecorder()
	return r, sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(r))
}

// newTracer shares traces with the peers "a" and "b".
func newTracer(t *testing.T) (*Tracer, *tracetest.SpanRecorder) {
	t.Helper()
	spans, p := recorder()
	tr, err := New(Options{Provider: p})
	if err != nil {
		t.Fatal(err)
	}
	tr.peers = map[peer.ID]bool{"a": true, "b": true}
	return tr, spans
}

func block(i int) cid.Cid {
	hash, _ := multihash.Sum([]byte(strconv.Itoa(i)), multihash.SHA2_256, -1)
	return cid.NewCidV1(cid.Raw, hash)
}

func receiptFor(p peer.ID, blocks ...int) receipt {
	r := receipt{peer: p, parent: trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}, TraceFlags: trace.FlagsSampled})}
	for _, i := range blocks {
		r.blocks = append(r.blocks, idOf(block(i)))
	}
	return r
}

func TestReceiptCountsOnlyWhatWasServed(t *testing.T) {
	tr, spans := newTracer(t)
	for i := range 3 {
		tr.Sending("a", block(i), 100)()
		tr.Sending("stranger", block(i), 100)
	}
	tr.recordServe(receiptFor("stranger", 0))
	tr.recordServe(receiptFor("b", 0))          // another peer's block
	tr.recordServe(receiptFor("a", 0, 1, 1, 7)) // one twice, one never sent
	tr.recordServe(receiptFor("a", 0, 1))       // a replay
	if got := spans.Ended(); len(got) != 1 {
		t.Fatalf("%d spans, want 1", len(got))
	} else if !slices.Contains(got[0].Attributes(), keyBytes.Int(200)) {
		t.Errorf("attributes %v, want 200 bytes", got[0].Attributes())
	}
}

func TestServingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, spans := newTracer(t)
		for i := range 3 * sentMax {
			tr.Sending("a", block(i), 1)()
			if i < 2*remoteBurst {
				tr.recordServe(receiptFor("a", i))
			}
		}
		if kept := len(tr.sent.recent) + len(tr.sent.old); kept > 2*sentMax || len(spans.Ended()) != remoteBurst {
			t.Errorf("%d blocks remembered, %d spans", kept, len(spans.Ended()))
		}
	})
}

func TestReceiptsGoToNamedSourcesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, _ := newTracer(t)
		ctx, cancel := context.WithCancel(trace.ContextWithSpanContext(t.Context(), receiptFor("").parent))
		f := tr.NewFetch(ctx)
		f.Missing(block(0))
		for i := range receiptBlocksMax + 5 {
			f.Received("a", block(i), 1)
			f.Received("stranger", block(-i), 1)
		}
		cancel()
		synctest.Wait()
		if len(tr.receipts) != 2 {
			t.Fatalf("%d receipts, want 2", len(tr.receipts))
		}
		for _, want := range []int{receiptBlocksMax, 5} {
			if r := <-tr.receipts; r.peer != "a" || len(r.blocks) != want {
				t.Errorf("receipt of %d blocks for %q, want %d", len(r.blocks), string(r.peer), want)
			}
		}
	})
}

func TestGatewayDistrustsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans, p := recorder()
		served := 0
		h := Gateway(p, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			served++
			w.WriteHeader(http.StatusGatewayTimeout)
		}))
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("traceparent", "00-11111111111111111111111111111111-2222222222222222-01")
		for range 2 * remoteBurst {
			h.ServeHTTP(httptest.NewRecorder(), r)
		}
		if served != 2*remoteBurst || len(spans.Ended()) != remoteBurst {
			t.Fatalf("%d served, %d traced", served, len(spans.Ended()))
		}
		if s := spans.Ended()[0]; s.Parent().IsValid() || s.Status().Code != codes.Error {
			t.Errorf("parent %v, status %v", s.Parent().TraceID(), s.Status())
		}
	})
}

func FuzzReceipt(f *testing.F) {
	good := receiptFor("a", 1, 2).encode()
	f.Add(good)
	f.Add(good[:len(good)-1])
	f.Add(good[:5])
	f.Add(receiptFor("a", make([]int, receiptBlocksMax+1)...).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, ok := decodeReceipt("a", b); ok && (!bytes.Equal(r.encode(), b) || len(r.blocks) > receiptBlocksMax) {
			t.Errorf("%x decodes to %v", b, r)
		}
	})
}
