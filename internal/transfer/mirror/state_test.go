package mirror

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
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

// wantNothingToGuess checks the files that a web server's visitor could name.
func (f *follower) wantNothingToGuess() {
	f.t.Helper()
	state := filepath.Join(f.out, StateName)
	for _, name := range outdir.NamesIn(state, 0) {
		_, secret, _ := strings.Cut(name, "-")
		if len(secret) != secretSize && name != lockName && name != subscriptionName {
			f.t.Errorf("a visitor can guess %s", name)
		}
	}
	if text := string(must.Get(os.ReadFile(filepath.Join(state, subscriptionName)))); strings.Contains(text, f.o.Source) {
		f.t.Errorf("the subscription names the source: %s", text)
	}
}

func TestStateHasNothingToGuess(t *testing.T) {
	f := newFollower(t)
	f.o.Source = "/ipns/site"
	f.restart()
	f.sync(transfertest.TreeOf("a=1 unlisted=2"))
	f.wantNothingToGuess()
}

func TestStateOfEarlierReleasesMovesOutOfReach(t *testing.T) {
	f := newFollower(t)
	f.o.Source = "/ipns/site"
	f.restart()
	f.sync(transfertest.TreeOf("a=1 gone=2"))

	state := filepath.Join(f.out, StateName)
	must.Do(os.Rename(f.State(indexName), filepath.Join(state, indexName)))
	must.Do(os.Remove(f.State("")))
	transfertest.Put(state, "hooked", "curl -H token")
	transfertest.Put(state, subscriptionName, `{"source":"/ipns/site"}`)
	if !f.o.HasBegun(f.out) {
		t.Error("the old subscription is not recognized")
	}

	f.restart()
	f.wantNothingToGuess()
	f.sync(transfertest.TreeOf("a=1"))
	f.want("a=1 trash:gone=2") // only the index knows that the file is the publisher's
	if _, err := os.Stat(f.State("hooked")); err != nil || !f.o.HasBegun(f.out) {
		t.Errorf("the hook's record (%v) or the subscription is lost", err)
	}
}
