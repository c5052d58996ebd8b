package uploadlink

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

func TestKeyLiesInTheRepoWhileTheLinkRuns(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	o := Options{Dir: t.TempDir(), Repo: t.TempDir(), Listen: []string{"/ip4/127.0.0.1/tcp/0"}}
	records := func() []string {
		found, _ := filepath.Glob(filepath.Join(o.Repo, repodir.UploadsFolder, "*", recordName))
		return found
	}

	second := o
	second.Show = func(State) { stop() }
	o.Show = func(State) {
		defer stop()
		if entries, _ := os.ReadDir(o.Dir); len(entries) > 0 || len(records()) != 1 {
			t.Errorf("the folder has %v, and the repo %v", entries, records())
		}
		if Run(ctx, second) == nil {
			t.Error("a second link runs in the folder")
		}
	}
	if err := Run(ctx, o); err != nil || len(records()) > 0 {
		t.Errorf("the link has ended with %v, and left %v", err, records())
	}
}
