package httpstatus_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/httpstatus"
)

// A Recorder reports what a real client receives.
func TestRecorderAgreesWithTheClient(t *testing.T) {
	for name, respond := range map[string]func(http.ResponseWriter){
		"nothing":              func(http.ResponseWriter) {},
		"a refusal":            func(w http.ResponseWriter) { http.Error(w, "no", http.StatusForbidden) },
		"hints first":          func(w http.ResponseWriter) { w.WriteHeader(http.StatusEarlyHints); http.NotFound(w, nil) },
		"status after a body":  func(w http.ResponseWriter) { io.WriteString(w, "yes"); http.NotFound(w, nil) },
		"status after a flush": func(w http.ResponseWriter) { w.(http.Flusher).Flush(); http.NotFound(w, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			recorded := make(chan *httpstatus.Recorder, 1)
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				r := &httpstatus.Recorder{ResponseWriter: w}
				if err := http.NewResponseController(r).SetWriteDeadline(time.Time{}); err != nil {
					t.Errorf("set a deadline through the recorder: %v", err)
				}
				respond(r)
				recorded <- r
			}))
			server.Config.ErrorLog = log.New(io.Discard, "", 0) // net/http complains of a late status
			server.Start()
			defer server.Close()

			response, err := server.Client().Get(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			size, err := io.Copy(io.Discard, response.Body)
			if err != nil {
				t.Fatal(err)
			}

			r := <-recorded
			if r.Status() != response.StatusCode || r.Written() != size {
				t.Errorf("recorded status %d and %d bytes, but the client got %d and %d", r.Status(), r.Written(), response.StatusCode, size)
			}
		})
	}
}
