package control_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// olderDaemon returns a client of a daemon that knows no revision, and has only the plain paths of the given routes.
func olderDaemon(t *testing.T, h http.Handler, routes ...string) *control.Client {
	mux := http.NewServeMux()
	for _, route := range routes {
		mux.Handle("/api/v1/"+route, h)
	}
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	c := control.DialTCP(srv.Listener.Addr().String(), "")
	t.Cleanup(func() { c.Close() })
	return c
}

func TestAnOlderDaemonDoesNothing(t *testing.T) {
	ctx := t.Context()
	reached := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the daemon has run %s", r.URL.Path) })
	c := olderDaemon(t, reached, "add", "doc/set", "links/tunnel")
	share := control.AddOptions{Share: &control.ShareOptions{}}

	errs := make(map[string]error)
	_, errs["share a large file"] = c.AddFile(ctx, bytes.NewReader(make([]byte, 16<<20)), share)
	_, errs["share a folder"] = c.AddTree(ctx, func(*tar.Writer) error { return nil }, share, nil)
	_, errs["set a value"] = c.SetDoc(ctx, control.DocPath{Doc: "d", Path: "/x"}, "1")
	_, _, errs["open a tunnel"] = c.UploadTunnel(ctx, "key", "")
	for what, err := range errs {
		e := control.Explain(err)
		if e == nil || e.Code != control.CodeUnreachable || e.Retryable || !strings.Contains(e.Hint, "restart") {
			t.Errorf("%s: %+v, want a hint to restart the daemon", what, e)
		}
	}
}

func TestAnOlderDaemonServesWhatAnUpgradeNeeds(t *testing.T) {
	ctx := t.Context()
	n := must.Get(node.Open(ctx, node.Options{Repo: t.TempDir(), Offline: true}))
	defer n.Close()
	stopped := make(chan struct{})
	c := olderDaemon(t, control.New(n, control.Options{Stop: func() { close(stopped) }}), "status", "backup", "stop", "id")

	must.Get(c.Status(ctx))
	must.Get(c.Lenient().ID(ctx))
	backup := must.Get(c.Backup(ctx, nil))
	defer backup.Close()
	must.Succeed(t, backup.Finish())
	must.Succeed(t, c.Stop(ctx))
	<-stopped
}

func TestDaemonServesRevisionsUpToItsOwn(t *testing.T) {
	h := control.New(newNode(t), control.Options{})
	for prefix, want := range map[string]int{
		"":                                       http.StatusOK,
		"rev/0/":                                 http.StatusOK,
		fmt.Sprintf("rev/%d/", control.Revision): http.StatusOK,
		fmt.Sprintf("rev/%d/", control.Revision+1): http.StatusNotFound,
		"rev/":         http.StatusNotFound,
		"rev/-1/":      http.StatusNotFound,
		"rev/0/rev/0/": http.StatusNotFound,
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/api/v1/"+prefix+"id", nil))
		if w.Code != want {
			t.Errorf("%q: status %d, want %d", prefix, w.Code, want)
		}
	}
}
