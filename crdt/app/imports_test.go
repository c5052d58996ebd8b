package app_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// docs/guides/embed-a-node.md names the one page that dependencies register.
func TestImportsRegisterNoOtherPage(t *testing.T) {
	for _, path := range []string{"/", "/debug/pprof/", "/debug/requests", "/debug/events", "/metrics", "/z"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest("GET", path, nil)); pattern != "" {
			t.Errorf("an import serves %s on http.DefaultServeMux", pattern)
		}
	}
}
