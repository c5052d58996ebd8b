package otlp

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestOutageIsLoggedOnce(t *testing.T) {
	var posts atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "sesame" || r.URL.Path != "/v1/traces" {
			t.Errorf("posted to %s with password %q", r.URL.Path, password)
		}
		if posts.Add(1) <= 3 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer s.Close()
	var log strings.Builder
	e, err := New(t.Context(), "http://me:sesame@"+s.Listener.Addr().String(), "v1", slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	for range 5 {
		_, span := e.Provider().Tracer("").Start(t.Context(), "add")
		span.End()
		if err := e.provider.ForceFlush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	e.Close()
	for text, want := range map[string]int{"dropping traces": 1, "traces again": 1, "sesame": 0} {
		if strings.Count(log.String(), text) != want {
			t.Errorf("want %q %d times in:\n%s", text, want, &log)
		}
	}
}
