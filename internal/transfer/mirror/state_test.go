package mirror

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

func TestStateMovesOutOfTheMirror(t *testing.T) {
	f := newFollower(t)
	f.sync(transfertest.TreeOf("a=1 b=2"))
	beside := filepath.Dir(f.out)
	transfertest.Put(beside, "used/file", "mine")
	for _, state := range []string{filepath.Join(f.out, "below"), beside, filepath.Join(beside, "used"), filepath.Join(beside, "while it runs")} {
		if _, err := Open(f.out, Options{State: state}); !errors.Is(err, ErrBadState) {
			t.Errorf("%s: %v", state, err)
		}
	}
	f.o.State = filepath.Join(beside, "states", "site")
	f.restart()
	transfertest.Put(f.out, "a", "X")
	done := must.Get(f.apply(transfertest.TreeOf("a=3")))
	if got := transfertest.Files(t, f.out); !slices.Equal(got, []string{"a"}) || done.Deleted != 1 {
		t.Errorf("the folder has %q; %+v", got, done)
	}
	if string(must.Get(os.ReadFile(filepath.Join(f.out, done.Moved[0].To)))) != "X" {
		t.Error("the edit was not kept")
	}
	f.Close()
	if _, err := Open(filepath.Join(beside, "other"), f.o); !errors.Is(err, ErrBadState) {
		t.Errorf("the state of another folder: %v", err)
	}
	f.restart()
	must.Do(errors.Join(os.Rename(f.out, f.out+"-away"), os.Mkdir(f.out, 0o777)))
	if _, err := f.Scan(t.Context(), Scope{}); !errors.Is(err, ErrGone) {
		t.Errorf("a replaced folder: %v", err)
	}
}

func TestAnUnreadableIndexIsAnError(t *testing.T) {
	out := t.TempDir()
	must.Do(os.MkdirAll(filepath.Join(out, StateName, indexName), 0o700))
	if m, err := Open(out, Options{}); err == nil {
		m.Close()
		t.Error("the mirror has started with an empty index")
	}
}
