//go:build unix

package inplace

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestFileThatIsPutBack(t *testing.T) {
	leaves := storetest.NewBlocks(t, 1, 1000)
	for name, replace := range map[string]func(twin, path string) error{
		"same bytes": os.Rename,
		"other bytes": func(twin, path string) error {
			return errors.Join(patch(twin, []byte("other")), os.Rename(twin, path))
		},
		"other owner": func(twin, path string) error { return errors.Join(os.Chown(twin, 1, 1), os.Rename(twin, path)) },
		"behind a link": func(twin, path string) error {
			return errors.Join(os.RemoveAll(filepath.Dir(path)), os.Symlink(filepath.Dir(twin), filepath.Dir(path)))
		},
	} {
		if name == "other owner" && os.Geteuid() != 0 {
			continue
		}
		state, path, twin := newState(), write(t, leaves), write(t, leaves)
		must.Succeed(t, os.Chtimes(path, time.Time{}, time.Unix(1e9, 0)))
		s, stranger := open(t, state), open(t, newState())
		must.Succeed(t, s.Save(t.Context(), track(t, s, path, leaves)))
		must.Succeed(t, stranger.Adopt(t.Context(), state, false, func([]cid.Cid) error { return nil }))
		must.Succeed(t, replace(twin, path))
		for _, s := range []*Store{s, open(t, state)} {
			var v Survey
			s.Inspect(&v, leaves[0].Cid())
			if want := name == "same bytes"; serves(t, s, leaves[0]) != want || (len(v.Problems) == 0) != want {
				t.Errorf("%s: want served: %v; problems: %v", name, want, v.Problems)
			}
		}
		if serves(t, stranger, leaves[0]) {
			t.Errorf("%s: a foreign state names a file whose time it does not know", name)
		}
	}
}

func TestEachLossIsLoggedOnce(t *testing.T) {
	leaves := []block.Block{storetest.NewBlock(t, 1, 10)}
	s, path, log := open(t, newState()), write(t, leaves), new(strings.Builder)
	s.o.Logger = slog.New(slog.NewTextHandler(log, nil))
	must.Succeed(t, s.Save(t.Context(), track(t, s, path, leaves)))
	for losses := 1; losses <= 2; losses++ {
		must.Succeed(t, os.Remove(path))
		if serves(t, s, leaves[0]) || strings.Count(log.String(), path) != losses {
			t.Errorf("after loss %d:\n%s", losses, log)
		}
		must.Succeed(t, os.Rename(write(t, leaves), path))
		serves(t, s, leaves[0])
	}
}
