package logs_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/base/logs"
)

func TestARefusalThatAsksForATokenIsLoggedAsSuch(t *testing.T) {
	for challenge, want := range map[string]string{"Bearer": "missing token", "": "host or origin"} {
		var log bytes.Buffer
		h := logs.Refusals(slog.New(slog.NewTextHandler(&log, nil)), "API", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("WWW-Authenticate", challenge)
			w.WriteHeader(http.StatusForbidden)
		}))
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))
		if !strings.Contains(log.String(), want) {
			t.Errorf("logged %q, want %q", &log, want)
		}
	}
}
