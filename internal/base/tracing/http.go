package tracing

import (
	"context"
	"net/http"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/base/httpstatus"
)

// Control traces the routes of the control API that move content. Its clients are
// authenticated, so their traceparent header is honoured. If p is nil, it returns h.
func Control(p trace.TracerProvider, h http.Handler) http.Handler {
	if p == nil {
		return h
	}
	tracer := p.Tracer(scope)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch route := strings.TrimPrefix(r.URL.Path, "/api/v1/"); route {
		case "add", "get", "cat", "ls", "pin/add", "pin/update", "car/import", "car/import-parts", "car/export":
			ctx := propagation.TraceContext{}.Extract(r.Context(), propagation.HeaderCarrier(r.Header))
			ctx, span := tracer.Start(ctx, route, trace.WithSpanKind(trace.SpanKindServer))
			defer span.End()
			r = r.WithContext(ctx)
		}
		h.ServeHTTP(w, r)
	})
}

// Fail marks the request in ctx as failed with the given exit code.
func Fail(ctx context.Context, code int) {
	span := trace.SpanFromContext(ctx)
	span.SetAttributes(attribute.Int("p2pnode.exit_code", code))
	span.SetStatus(codes.Error, "")
}

// Gateway traces GET and HEAD requests. Anyone can send those, so their number is
// limited and their traceparent header ignored. If p is nil, it returns h.
func Gateway(p trace.TracerProvider, h http.Handler) http.Handler {
	if p == nil {
		return h
	}
	tracer, limit := p.Tracer(scope), rate.NewLimiter(remoteRate, remoteBurst)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reads := r.Method == http.MethodGet || r.Method == http.MethodHead
		if !reads || !limit.Allow() {
			h.ServeHTTP(w, r)
			return
		}
		ctx, span := tracer.Start(r.Context(), "gateway", trace.WithSpanKind(trace.SpanKindServer))
		response := &httpstatus.Recorder{ResponseWriter: w}
		complete := false
		defer func() { // the gateway aborts a response by panicking
			span.SetAttributes(attribute.String("http.request.method", r.Method),
				attribute.Int("http.response.status_code", response.Status()), attribute.Int64("http.response.body.size", response.Written()))
			if !complete || response.Status() >= http.StatusInternalServerError {
				span.SetStatus(codes.Error, "")
			}
			span.End()
		}()
		h.ServeHTTP(response, r.WithContext(ctx))
		complete = true
	})
}
