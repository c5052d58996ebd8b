package live

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// wantFiles compares the last version with "path=content" pairs. An empty content means that the path is absent.
func (s *source) wantFiles(pairs string) {
	s.t.Helper()
	for pair := range strings.FieldsSeq(pairs) {
		at, want, _ := strings.Cut(pair, "=")
		var got []byte
		if r, err := s.o.Client.Cat(s.t.Context(), control.Ref{Ref: s.last.Cid + "/" + at}, 0, -1, ""); err == nil {
			got, _ = io.ReadAll(r)
			r.Close()
		}
		if string(got) != want {
			s.t.Errorf("%s has %q, want %q", at, got, want)
		}
	}
}

// publishUntil publishes until a file has left its version.
func (s *source) publishUntil(name string) {
	s.t.Helper()
	for before, attempts := s.last.Find(name), 0; s.last.Find(name) == before; attempts++ {
		if attempts == 20 {
			s.t.Fatalf("%s is not published", name)
		}
		must.Get(s.Publish(s.t.Context()))
	}
}

// atEachScan calls f during every scan.
func (s *source) atEachScan(f func()) {
	s.write("p2pnode-unfinished-00000000/x", "") // each scan reports it
	s.o.Watch.Ignore.Git = true                  // so that each lists the folder
	s.o.Watch.OnLeftOut = func(string, string) { f() }
}

func TestFilesThatBelongTogetherAreHeldTogether(t *testing.T) {
	for name, c := range map[string]struct{ paths, busy, calm, deleted, told string }{
		"a busy log":   {"d/app d/app-wal d/app-shm", "d/app-wal", "d/app", "d/app-shm", "d/app, d/app-wal, d/app-shm"},
		"a busy main":  {"app app-journal", "app", "app-wal", "app-journal", "app, app-wal, app-journal"},
		"a git commit": {"r.git/HEAD r.git/objects/1 r.git/refs/main", "r.git/objects/2", "r.git/refs/main", "r.git/objects/1", "r.git"},
	} {
		t.Run(name, func(t *testing.T) {
			s, writes := newSource(t, append(strings.Fields(c.paths), "notes")...), 0
			must.Get(s.Publish(t.Context()))
			var told []string
			s.o.Warn = func(format string, args ...any) {
				told = append(told, strings.ReplaceAll(fmt.Sprintf(format, args...), `\`, "/"))
			}
			s.write(c.calm, "new")
			s.write("notes", "new")
			must.Do(os.Remove(s.path(c.deleted)))
			s.atEachScan(func() { writes++; s.write(c.busy, strings.Repeat("x", writes)) })
			s.write(c.busy, "")
			s.publishUntil("notes")
			for _, at := range []string{c.busy, c.calm, c.deleted} {
				if slices.Contains(strings.Fields(c.paths), at) {
					s.wantFiles(at + "=" + at)
				} else {
					s.wantFiles(at + "=")
				}
			}
			if !strings.Contains(fmt.Sprint(told), "not updating "+c.told) {
				t.Errorf("the publisher was told %q, want that it is not updating %s", told, c.told)
			}
			if v := must.Get(s.Publish(t.Context())); v.Cid != "" {
				t.Error("a version was added without a change")
			}
			s.atEachScan(func() {})
			s.publishUntil(strings.Split(c.calm, "/")[0])
			s.wantFiles(c.calm + "=new " + c.deleted + "=")
		})
	}
}

func TestACheckpointDuringTheReadPublishesNoMix(t *testing.T) {
	s := newSource(t, "app", "app-wal")
	s.wantVersion(counts{files: 2, hashed: 2})
	s.write("app", "2")
	s.write("app-wal", "2")
	checkpoints := 0
	s.o.Watch.OnRead = func(int) {
		if checkpoints++; checkpoints == 1 {
			s.write("app-wal", "33")
		}
	}
	s.publishUntil("app")
	s.wantFiles("app=2 app-wal=33")
}

func TestARepointedLinkIsFollowed(t *testing.T) {
	s := newSource(t, "r1/index", "r2/index", "repo/key")
	turn := func(to string) {
		if err := errors.Join(os.Symlink(to, s.path("next")), os.Rename(s.path("next"), s.path("current"))); err != nil {
			t.Skip("cannot link:", err)
		}
	}
	turn("r1")
	s.options.Add.Share.Live, s.options.Watch.Path, s.options.Watch.Private = s.path("current"), s.path("r1"), scan.OpenPrivate(s.path("repo"))
	s.options.Add.InPlace = true
	s.restart()
	s.wantVersion(counts{files: 1, hashed: 1})
	turn("r2")
	s.wantVersion(counts{files: 1, hashed: 1})
	s.wantFiles("index=r2/index")
	must.Do(os.Rename(s.path("r2"), s.path("r3")))
	turn("r3")
	s.wantVersion(counts{files: 1, hashed: 1})
	s.wantFiles("index=r2/index")
	turn("repo")
	s.wantRefusal("private key")
}

func TestAFileThatAScanMeetsAtItsWriteIsAwaited(t *testing.T) {
	s := newSource(t, "a")
	s.wantVersion(counts{files: 1, hashed: 1})
	s.write("a", "the start of a build")
	s.write("z/first", "")
	scans := 0
	s.atEachScan(func() {
		scans++
		if scans == 2 {
			s.write("z/last", "its end")
		}
	})
	s.wantVersion(counts{files: 3, hashed: 3})
}

func TestABusyDatabaseIsShownAsHeld(t *testing.T) {
	s, writes := newSource(t, "app.db", "app.db-wal", "notes"), 0
	s.wantVersion(counts{files: 3, hashed: 3})
	s.write("app.db-wal", "")
	s.atEachScan(func() { writes++; s.write("app.db-wal", strings.Repeat("x", writes)) })
	for range 2 {
		_, err := s.attempt(t.Context())
		s.show(err)
		if got := s.o.Board.Read(); got.State != Held || !slices.Equal(got.Held, []string{"app.db", "app.db-wal"}) {
			t.Fatalf("the status is %+v", got)
		}
	}
}
