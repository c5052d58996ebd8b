package extract

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestStateMovesOutOfTheMirror(t *testing.T) {
	f := newFollower(t)
	f.sync(treeOf("a=1 b=2"))
	beside := filepath.Dir(f.out)
	put(beside, "used/file", "mine")
	for _, state := range []string{filepath.Join(f.out, "below"), beside, filepath.Join(beside, "used"), filepath.Join(beside, "while it runs")} {
		if _, err := OpenMirror(f.out, MirrorOptions{State: state}); !errors.Is(err, ErrBadState) {
			t.Errorf("%s: %v", state, err)
		}
	}
	f.o.State = filepath.Join(beside, "states", "site")
	f.restart()
	put(f.out, "a", "X")
	done := ok(f.apply(treeOf("a=3")))
	if got := files(t, f.out); !slices.Equal(got, []string{"a"}) || done.Deleted != 1 {
		t.Errorf("the folder has %q; %+v", got, done)
	}
	if string(ok(os.ReadFile(filepath.Join(f.out, done.Moved[0].To)))) != "X" {
		t.Error("the edit was not kept")
	}
	f.Close()
	if _, err := OpenMirror(filepath.Join(beside, "other"), f.o); !errors.Is(err, ErrBadState) {
		t.Errorf("the state of another folder: %v", err)
	}
	f.restart()
	ok(0, errors.Join(os.Rename(f.out, f.out+"-away"), os.Mkdir(f.out, 0o777)))
	if _, err := f.Scan(t.Context(), Scope{}); !errors.Is(err, ErrMirrorGone) {
		t.Errorf("a replaced folder: %v", err)
	}
}

func TestAnUnreadableIndexIsAnError(t *testing.T) {
	out := t.TempDir()
	ok(0, os.MkdirAll(filepath.Join(out, StateName, indexName), 0o700))
	if m, err := OpenMirror(out, MirrorOptions{}); err == nil {
		m.Close()
		t.Error("the mirror has started with an empty index")
	}
}
