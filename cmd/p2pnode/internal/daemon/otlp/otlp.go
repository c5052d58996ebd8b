// Package otlp exports spans to an OpenTelemetry collector over OTLP/HTTP. Batching and
// encoding are the SDK's. The POST is made here because the SDK's HTTP client links gRPC.
//
// Invariant: a slow or absent collector loses spans and delays no request.
package otlp

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

const (
	flushTimeout  = 2 * time.Second // how long a collector can delay the daemon's exit
	answerSizeMax = 64 << 10        // bytes read so that the connection can be reused
)

// An Exporter sends the spans of its Provider to a collector.
type Exporter struct {
	provider *sdktrace.TracerProvider
	client   *client
}

// New returns an Exporter for the collector at endpoint, whose path defaults to /v1/traces. It returns
// nil if the environment turns tracing off. A malformed OTEL_ variable is logged and ignored.
func New(ctx context.Context, endpoint, version string, log *slog.Logger) (*Exporter, error) {
	env := environment{log}
	if env.disabled() {
		return nil, nil
	}
	env.repair()

	u, err := url.Parse(endpoint)
	if err != nil {
		return nil, fmt.Errorf("export traces: %w", err)
	}
	if u.Path == "" || u.Path == "/" {
		u.Path = "/v1/traces"
	}

	service, err := resource.New(ctx,
		resource.WithAttributes(attribute.String("service.name", "p2pnode"), attribute.String("service.version", version)),
		resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("export traces: read $OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}

	c := &client{url: u, log: log, header: env.header(), timeout: env.timeout(), gzip: env.gzip()}
	exporter, err := otlptrace.New(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("export traces: %w", err)
	}
	return &Exporter{sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithResource(service)), c}, nil
}

// Provider returns the source of tracers, or nil if e is nil.
func (e *Exporter) Provider() trace.TracerProvider {
	if e == nil {
		return nil
	}
	return e.provider
}

// SetInstance sets service.instance.id. It is separate from New because a node needs
// the Provider before it knows its peer ID.
func (e *Exporter) SetInstance(id string) {
	e.client.instance.Store(&commonpb.KeyValue{
		Key: "service.instance.id", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: id}},
	})
}

// Close sends the remaining spans. It does nothing if e is nil.
func (e *Exporter) Close() {
	if e == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	if err := e.provider.Shutdown(ctx); err != nil {
		e.client.log.Warn("cannot send the last traces", "err", err)
	}
}

// client implements otlptrace.Client.
type client struct {
	url      *url.URL
	header   http.Header
	timeout  time.Duration // of one request; 0 is unlimited
	gzip     bool
	log      *slog.Logger
	instance atomic.Pointer[commonpb.KeyValue]
	failing  atomic.Bool
}

func (*client) Start(context.Context) error { return nil }
func (*client) Stop(context.Context) error  { return nil }

// UploadTraces logs an outage once. It returns no error, which the SDK would print for every batch.
func (c *client) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	if id := c.instance.Load(); id != nil {
		for _, s := range spans {
			others := slices.DeleteFunc(s.Resource.Attributes, func(a *commonpb.KeyValue) bool { return a.Key == id.Key })
			s.Resource.Attributes = append(others, id)
		}
	}

	err := c.post(ctx, spans)
	switch failed := c.failing.Swap(err != nil); {
	case err != nil && !failed:
		c.log.Warn("dropping traces until the collector accepts them; check the traces setting", "collector", c.url.Host, "err", err)
	case err == nil && failed:
		c.log.Info("the collector accepts traces again", "collector", c.url.Host)
	}
	return nil
}

func (c *client) post(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	// TracesData has the same encoding as ExportTraceServiceRequest.
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans})
	if err != nil {
		return err
	}
	header := c.header.Clone()
	header.Set("Content-Type", "application/x-protobuf")
	if c.gzip {
		header.Set("Content-Encoding", "gzip")
		body = compress(body)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = header
	resp, err := (&http.Client{Timeout: c.timeout}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, answerSizeMax) // the status says all that matters
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("post to %s: %s", c.url.Path, resp.Status)
	}
	return nil
}

func compress(data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(data) // a Buffer does not fail
	_ = w.Close()
	return b.Bytes()
}
