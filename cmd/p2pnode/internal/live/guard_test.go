package live

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
)

func TestAReplacementIsNoMassDeletion(t *testing.T) {
	s := newSource(t, "index", "assets/a-1", "assets/b-1", "assets/c-1", ".git/HEAD", ".git/refs/main")
	s.options.Watch.Ignore.Exclude = []string{"!.git"}
	s.restart()
	for i := range 20 {
		s.write(fmt.Sprint(".git/objects/", i), "loose")
	}
	s.wantVersion(counts{files: 26, hashed: 26})
	must.Do(os.RemoveAll(s.path(".git/objects")))
	s.write(".git/objects/pack/1", "all objects")
	s.wantVersion(counts{files: 7, hashed: 1, deleted: 20})
	must.Do(errors.Join(os.RemoveAll(s.path("assets")), os.Remove(s.path("index"))))
	s.wantRefusal("delete 4 of 7")
	for _, at := range []string{"home", "assets/a-22", "assets/b-22"} {
		s.write(at, at)
	}
	s.wantVersion(counts{files: 6, hashed: 3, deleted: 4})
}

func TestAHeldVersionIsReleased(t *testing.T) {
	s := newSource(t, "a", "d/b", "d/c")
	s.wantVersion(counts{files: 3, hashed: 3})
	must.Do(os.RemoveAll(s.path("d")))
	s.wantRefusal("delete 2 of 3")
	other := s.options
	other.Watch.Ignore.Exclude = []string{"a"}
	if err := Release(t.Context(), other); !errors.Is(err, ErrRunning) {
		t.Errorf("a release with other exclusions: got %v, want %v", err, ErrRunning)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx, func(Published) error { return nil }) }()
	must.Do(Release(ctx, s.options))
	cancel()
	must.Do(<-ended)
	s.wantPaths("a")
	must.Do(os.Remove(s.path("a")))
	s.wantRefusal("delete 1 of 1")
}

func TestLoopsAndNestedCopiesAreRefused(t *testing.T) {
	s := newSource(t, "a", "b", "c")
	follow := func(at string, o mirror.Options) {
		must.Do(must.Get(mirror.Open(s.path(at), o)).Close())
		s.write(at+"/file", "text")
	}
	follow("chain", mirror.Options{Source: "upstream"})
	s.rerun(ignore.Options{Exclude: []string{"/inbox/"}}, false)
	s.wantPaths("a b c chain/file")
	for at, refused := range map[string]bool{".": true, "..": true, "d/new": true, "inbox/new": false, "../beside": false} {
		if err := CheckUnpublished(t.Context(), s.o.Client, s.path(at)); (err != nil) != refused {
			t.Errorf("a follow into %s: got %v, want a refusal: %t", at, err, refused)
		}
	}
	for at, refused := range map[string]bool{".": true, "chain/below": true, "chain": false, "d": false} {
		if err := CheckUnfollowed(s.path(at)); (err != nil) != refused {
			t.Errorf("a second follow into %s: got %v, want a refusal: %t", at, err, refused)
		}
	}

	follow("copy", mirror.Options{Source: must.Get(s.o.Client.FindLive(t.Context(), s.dir)).Cid, Nested: true})
	follow("later", mirror.Options{Source: "other"})
	follow("agreed", mirror.Options{Source: "other", Nested: true})
	follow("../apart", mirror.Options{Source: "other", State: s.path("state")})
	s.wantPaths("a agreed/file b c chain/file")
	if told := fmt.Sprint(s.warned); !strings.Contains(told, "nest without end") || !strings.Contains(told, "loop") {
		t.Errorf("the publisher was told %s, want warnings of endless nesting and of a loop", told)
	}
	follow(".", mirror.Options{Source: "other"})
	s.wantRefusal("loop")
}

func TestJournalsAreNoLoss(t *testing.T) {
	s := newSource(t, "app.db", "app.db-wal", "app.db-shm")
	s.wantVersion(counts{files: 3, hashed: 3})
	must.Do(errors.Join(os.Remove(s.path("app.db-wal")), os.Remove(s.path("app.db-shm"))))
	s.wantVersion(counts{files: 1, deleted: 2})
}

func TestFilesThatVanishDuringTheReadMakeUpForNothing(t *testing.T) {
	s := newSource(t, "a", "old/1", "old/2", "old/3")
	s.wantVersion(counts{files: 4, hashed: 4})
	s.write("a", "read first")
	must.Do(os.Rename(s.path("old"), s.path("new")))
	s.o.Watch.OnRead = func(int) { _ = os.RemoveAll(s.path("new")) }
	s.wantRefusal("delete 3 of 4")
}
