package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/p2pnode/p2pnode/control"
)

// requestSizeMax bounds a request in bytes. It fits the names of a large folder.
const requestSizeMax = 40 << 20

// route makes a handler that takes a JSON object and answers with one event of the control API.
func route[In, Out any](token string, f func(context.Context, In) (Out, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !sameSecret(bearer(r), token) {
			http.Error(w, "wrong token: run p2pnode ui", http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/x-ndjson")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		var in In
		var out Out
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, requestSizeMax)).Decode(&in)
		if err != nil {
			err = fmt.Errorf("read request: %w", err)
		} else {
			out, err = f(r.Context(), in)
		}
		if err != nil {
			w.Write(control.EncodeEvent("error", control.Explain(err)))
			return
		}
		w.Write(control.EncodeEvent("result", out))
	})
}

// refusal is an error about the user's input.
func refusal(message, hint string) error {
	return &control.Error{Code: control.CodeUsage, Message: message, Hint: hint}
}
