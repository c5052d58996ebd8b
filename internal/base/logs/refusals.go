package logs

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/p2pnode/p2pnode/internal/base/httpstatus"
)

// Refusals logs the requests that the named server turns away. It logs nothing that a client wrote.
func Refusals(log *slog.Logger, server string, h http.Handler) http.Handler {
	if !log.Enabled(context.Background(), slog.LevelInfo) {
		return h
	}
	reasons := map[int]string{
		http.StatusUnauthorized:    "wrong or missing token",
		http.StatusForbidden:       "host or origin not allowed",
		http.StatusTooManyRequests: "too many concurrent requests",
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := &httpstatus.Recorder{ResponseWriter: w}
		h.ServeHTTP(response, r)

		kind := response.Status()
		if kind == http.StatusForbidden && w.Header().Get("WWW-Authenticate") != "" { // as Kubo's RPC API asks for a token
			kind = http.StatusUnauthorized
		}
		if reason, ok := reasons[kind]; ok {
			log.Info(server+" refused a request: "+reason, "status", response.Status())
		}
	})
}
