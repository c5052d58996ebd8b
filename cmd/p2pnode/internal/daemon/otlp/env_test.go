package otlp

import (
	"compress/gzip"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestEnvironmentTurnsTracesOff(t *testing.T) {
	for setting, off := range map[string]bool{
		"OTEL_SDK_DISABLED=true": true, "OTEL_SDK_DISABLED=TRUE": true, "OTEL_TRACES_EXPORTER=none": true,
		"OTEL_SDK_DISABLED=false": false, "OTEL_SDK_DISABLED=": false, "OTEL_SDK_DISABLED=1": false, "OTEL_TRACES_EXPORTER=otlp": false,
	} {
		t.Run(setting, func(t *testing.T) {
			name, value, _ := strings.Cut(setting, "=")
			t.Setenv(name, value)
			e, err := New(t.Context(), "http://127.0.0.1:1", "v1", slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer e.Close()
			if (e.Provider() == nil) != off {
				t.Errorf("provider %v", e.Provider())
			}
		})
	}
}

func TestEnvironmentIsReadLeniently(t *testing.T) {
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "team=blue%20sky,, ")
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "x-key=general")
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "x-key = a%2Cb=,sesame,")
	t.Setenv("OTEL_EXPORTER_OTLP_COMPRESSION", "GZIP")
	t.Setenv("OTEL_BSP_MAX_QUEUE_SIZE", "-1")
	posted := make(chan string, 1)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body []byte
		if plain, err := gzip.NewReader(r.Body); err == nil {
			body, _ = io.ReadAll(plain)
		}
		posted <- r.Header.Get("X-Key") + " " + r.Header.Get("Content-Encoding") + " " + string(body)
	}))
	defer s.Close()
	var log strings.Builder
	e, err := New(t.Context(), s.URL, "v1", slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	_, span := e.Provider().Tracer("").Start(t.Context(), "add")
	span.End()
	if err := e.provider.ForceFlush(t.Context()); err != nil || len(posted) == 0 {
		t.Fatalf("nothing was posted: %v\n%s", err, &log)
	}
	if got := <-posted; !strings.HasPrefix(got, "a,b= gzip ") || !strings.Contains(got, "blue sky") {
		t.Errorf("posted %q", got)
	}
	for text, want := range map[string]int{"TRACES_HEADERS": 1, "MAX_QUEUE_SIZE": 1, "RESOURCE_ATTRIBUTES": 0, "sesame": 0} {
		if strings.Count(log.String(), text) != want {
			t.Errorf("want %q %d times in:\n%s", text, want, &log)
		}
	}
}
