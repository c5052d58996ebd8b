package control_test

import (
	"archive/tar"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/p2pnode/p2pnode/control"
)

// oldDaemon answers status with the given fields, has the given GET routes, and counts uploads.
func oldDaemon(t *testing.T, status string, routes ...string) (*control.Client, *atomic.Int32) {
	var uploads atomic.Int32
	answer := func(fields string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				uploads.Add(1)
			}
			w.Header().Set("Content-Type", "application/x-ndjson")
			w.Write([]byte(`{"v":1,"type":"result"` + fields + "}\n"))
		}
	}
	mux := http.NewServeMux()
	mux.Handle("GET /api/v1/status", answer(status))
	mux.Handle("POST /api/v1/", answer(""))
	for _, route := range routes {
		mux.Handle("GET /api/v1/"+route, answer(""))
	}
	c := control.Local(mux)
	t.Cleanup(func() { c.Close() })
	return c, &uploads
}

func wantRestartHint(t *testing.T, what string, err error) {
	t.Helper()
	if e := control.Explain(err); e == nil || e.Code != control.CodeUnreachable || !strings.Contains(e.Hint, "restart") {
		t.Errorf("%s: %+v, want a hint to restart the daemon", what, e)
	}
}

func TestNothingIsSentToADaemonThatLacksAFeature(t *testing.T) {
	for name, status := range map[string]string{"no list": "", "other features": `,"features":["other"]`} {
		t.Run(name, func(t *testing.T) {
			c, uploads := oldDaemon(t, status)
			share := control.AddOptions{Share: &control.ShareOptions{}}
			_, err := c.AddFile(t.Context(), strings.NewReader("private"), share)
			wantRestartHint(t, "share a file", err)
			_, err = c.AddTree(t.Context(), func(*tar.Writer) error { return nil }, share, nil)
			wantRestartHint(t, "share a folder", err)
			_, err = c.SetDoc(t.Context(), control.DocPath{Doc: "d", Path: "/x"}, `"`+strings.Repeat("x", 10<<10)+`"`)
			wantRestartHint(t, "set a long value", err)
			_, err = c.Transfers(t.Context())
			wantRestartHint(t, "call a new route", err)
			if n := uploads.Load(); n != 0 {
				t.Errorf("the daemon got %d uploads", n)
			}
			if _, err := c.AddFile(t.Context(), strings.NewReader("public"), control.AddOptions{}); err != nil {
				t.Errorf("add: %v", err)
			}
		})
	}
}

func TestAFeatureIsProbedInADaemonWithoutAList(t *testing.T) {
	c, uploads := oldDaemon(t, "", "transfers")
	_, err := c.SetDoc(t.Context(), control.DocPath{Doc: "d", Path: "/x"}, `"`+strings.Repeat("x", 10<<10)+`"`)
	if err != nil || uploads.Load() != 1 {
		t.Errorf("set a long value: %v after %d uploads", err, uploads.Load())
	}
}
