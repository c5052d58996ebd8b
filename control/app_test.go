package control

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/fsio/sockfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestAnAppRefusesEveryRouteThatWrites(t *testing.T) {
	ctx, repo := t.Context(), t.TempDir()
	n := must.Get(node.Open(ctx, node.Options{Repo: repo, Offline: true}))
	defer n.Close()
	stop := must.Get(ServeApp(n, repo))
	defer stop()

	if _, err := Dial(ctx, repo); !errors.Is(err, ErrNoDaemon) {
		t.Errorf("dial the app as a daemon: %v", err)
	}
	socket, _ := sockfile.Path(filepath.Join(repo, repodir.AppFolder))
	if mode := must.Get(os.Stat(socket)).Mode().Perm(); mode != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("the socket has the mode %o", mode)
	}

	c := must.Get(DialApp(ctx, repo))
	defer c.Close()
	for _, r := range new(server).routes() {
		if r.method == http.MethodGet || r.path == "doc/open" {
			continue
		}
		if e := Explain(c.command(ctx, r.path, nil)); e == nil || e.Code != CodeLocked {
			t.Errorf("%s %s: %v", r.method, r.path, e)
		}
	}

	c.prefix = revisionPrefix + "1000/"
	if _, err := c.ID(ctx); Explain(err).Code != CodeLocked {
		t.Errorf("a newer command gets %v", err)
	}
	stop()
	if _, err := DialApp(ctx, repo); !errors.Is(err, ErrNoDaemon) {
		t.Errorf("dial a closed app: %v", err)
	}
}

func TestReadingRoutesAreTheGetRoutes(t *testing.T) {
	reading := new(server).readingRoutes()
	for i, r := range new(server).routes() {
		if isReading := i < len(reading); isReading != (r.method == http.MethodGet) {
			t.Errorf("%s %s is in the wrong table", r.method, r.path)
		}
	}
}
