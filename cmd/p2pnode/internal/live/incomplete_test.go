package live

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// listen collects the warnings of the publishers that start from now on.
func (s *source) listen() *strings.Builder {
	told := new(strings.Builder)
	s.options.Warn = func(format string, args ...any) { fmt.Fprintf(told, format+"\n", args...) }
	return told
}

func TestAnExcludedMemberHoldsItsGroupBack(t *testing.T) {
	for name, c := range map[string]struct{ paths, patterns, changed, member string }{
		"a journal":          {"app", "*-journal", "app", "app-journal"},
		"a write-ahead log":  {"d/app.db d/app.db-shm", "*.db-wal", "d/app.db", "d/app.db-wal"},
		"LevelDB's log":      {"db/CURRENT db/LOCK db/LOG", "*.log LOCK LOG", "db/CURRENT", "db/000003.log"},
		"a pack of git":      {"r/HEAD r/objects/1 r/refs/main r/logs/HEAD r/refs/x.lock", "*.pack logs *.lock", "r/refs/main", "r/objects/pack/1.pack"},
		"PostgreSQL's log":   {"pg/PG_VERSION pg/base/1/PG_VERSION", "pg_wal/", "pg/base/1/PG_VERSION", "pg/pg_wal/1"},
		"a journal in store": {"db/CURRENT db/LOCK db/x/app", "*-wal", "db/CURRENT", "db/x/app-wal"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSource(t, append(strings.Fields(c.paths), "notes")...)
			told := s.listen()
			s.rerun(ignore.Options{Exclude: strings.Fields(c.patterns)}, false)
			if v := must.Get(s.Publish(t.Context())); v.Stale != 0 {
				t.Fatalf("%d paths are held without a reason: %s", v.Stale, told)
			}

			s.write(c.member, "excluded data")
			s.write(c.changed, "new")
			s.write("notes", "new")
			if v := must.Get(s.Publish(t.Context())); v.Stale != 1 || !strings.Contains(told.String(), "which is excluded") {
				t.Errorf("%d paths are held, and the publisher was told %q", v.Stale, told)
			}
			s.wantFiles("notes=new " + c.changed + "=" + c.changed + " " + c.member + "=")

			must.Do(os.Remove(s.path(c.member)))
			must.Get(s.Publish(t.Context()))
			s.wantFiles(c.changed + "=new")
		})
	}
}

func TestASpentJournalHoldsNothingBack(t *testing.T) {
	s := newSource(t, "truncated", "persisted", "logged", "logged-shm", "travel", "travel-journal/day")
	s.write("truncated-journal", "")
	s.write("persisted-journal", strings.Repeat("\x00", 28)+"old pages")
	s.write("logged-wal", "")
	s.rerun(ignore.Options{Exclude: []string{"*-*"}}, false)
	s.wantPaths("logged persisted travel truncated")
}

func TestAnIncompleteGroupKeepsNoExcludedFileInTheShare(t *testing.T) {
	s := newSource(t, "a", "b", "c", "d", "e", "app", "app-wal", "db/CURRENT", "db/LOCK", "db/1.log")
	must.Get(s.Publish(t.Context()))
	must.Do(os.Rename(s.path("db/1.log"), s.path("db/2.log")))
	s.rerun(ignore.Options{Exclude: []string{"*-wal", "*.log"}}, false)
	s.wantPaths("a b c d e")

	must.Do(os.Remove(s.path("app-wal")))
	s.write("db/2.log", "")
	s.wantPaths("a app b c d db/CURRENT db/LOCK e")
}

func TestAFileThatOnlyLooksExcludedIsNamedOnce(t *testing.T) {
	s := newSource(t, "a", "b", "x.log", "Vertra\u0308ge/pay")
	must.Get(s.Publish(t.Context()))
	told := s.listen()
	for range 2 {
		s.rerun(ignore.Options{Exclude: []string{"Vertr\u00e4ge", "*.log"}}, false)
		s.wantPaths("a b")
	}
	if got := told.String(); strings.Count(got, "no longer sharing") != 1 || !strings.Contains(got, "Vertra\u0308ge/pay") {
		t.Errorf("the publisher was told %q", got)
	}
}

func TestSelection(t *testing.T) {
	wants := must.Get(Selection(t.TempDir(), []string{"Vertr\u00e4ge", "*.db", "*.txt", "!\u00e4.txt"}))
	for at, want := range map[string]bool{
		"Vertra\u0308ge/pay": true, "a.txt\u200f": true, "a\u0308.txt": false, "d/app.db-wal": true, "d/app-wal": false,
	} {
		if got := wants(at, false); got != want {
			t.Errorf("%+q is wanted: %v", at, got)
		}
	}
}
