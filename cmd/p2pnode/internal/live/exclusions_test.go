package live

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs"
)

// rerun restarts the publisher with other flags, and without its index.
func (s *source) rerun(flags ignore.Options, reset bool) {
	s.options.Watch.Ignore, s.options.ResetExcludes = flags, reset
	must.Do(os.RemoveAll(s.indexFile))
	s.restart()
}

// wantPaths publishes, and compares the files of the node's newest version.
func (s *source) wantPaths(want string) {
	s.t.Helper()
	must.Get(s.Publish(s.t.Context()))
	var got []string
	var list func(ref, prefix string)
	list = func(ref, prefix string) {
		for it, err := range s.o.Client.List(s.t.Context(), control.Ref{Ref: ref}) {
			if must.Get(it, err).Type == unixfs.TypeDir.String() {
				list(it.Cid, prefix+it.Name+"/")
			} else {
				got = append(got, prefix+it.Name)
			}
		}
	}
	list(must.Get(s.o.Client.FindLive(s.t.Context(), s.o.Add.Share.Live)).Version, "")
	if slices.Sort(got); strings.Join(got, " ") != want {
		s.t.Fatalf("the version has %s, want %s", got, want)
	}
}

func TestExclusionsStayWithTheShare(t *testing.T) {
	s := newSource(t, "a", "b", "c", "pay/2026", "x.log")
	s.rerun(ignore.Options{Exclude: []string{"typed/pay"}}.Rooted("typed"), false)
	s.wantPaths("a b c x.log")
	s.rerun(ignore.Options{}, false)
	s.wantPaths("a b c x.log")
	s.rerun(ignore.Options{Exclude: []string{"*.log"}}, false)
	s.wantPaths("a b c")
	s.rerun(ignore.Options{Exclude: []string{"c"}}, true)
	s.wantPaths("a b pay/2026 x.log")
	s.rerun(ignore.Options{}, false)
	s.wantPaths("a b pay/2026 x.log")
}

func TestVanishedIgnoreFilesWidenNothing(t *testing.T) {
	s := newSource(t, "a", "b", "above", "info", "d/key", "x.log", "keep.log", "../.git/HEAD")
	s.write("../.gitignore", "/maps/above")
	s.write("../.git/info/exclude", "info")
	s.write(".gitignore", ".gitignore\n*.log\n!keep.log")
	s.write("d/.gitignore", "key")
	s.rerun(ignore.Options{Git: true}, false)
	s.wantPaths("a b keep.log")
	s.write(".gitignore", "")
	must.Do(os.Remove(s.path("d/.gitignore")))
	s.wantPaths("a b keep.log")
	must.Do(errors.Join(os.Remove(s.path(".gitignore")), os.Remove(s.path("../.gitignore")), os.RemoveAll(s.path("../.git"))))
	s.rerun(ignore.Options{}, false)
	s.wantPaths("a b keep.log")
	s.write(".gitignore", ".gitignore\n*.log")
	s.wantPaths("a b")
	s.rerun(ignore.Options{Git: true}, true)
	s.wantPaths("a above b d/key info")
}

func TestUnrecordedExclusionsAreNotForgotten(t *testing.T) {
	s := newSource(t, "a", "d/b", "d/pay/2026")
	flags := ignore.Options{Exclude: []string{"pay"}}
	s.rerun(flags, false)
	s.wantPaths("a d/b")
	forget := func(flags ignore.Options) {
		must.Do(s.o.Client.SetExclusions(t.Context(), s.dir, ""))
		s.options.Watch.Ignore = flags
		s.restart()
	}
	forget(ignore.Options{})
	s.wantRefusal("left out d/pay")
	s.wantRefusal("left out d/pay")
	must.Do(os.Chtimes(s.indexFile, time.Time{}, time.Now().Add(-100*time.Millisecond))) // below the volume's coarse clock
	s.write("new", "text")
	must.Do(os.Rename(s.path("d"), filepath.Join(s.dir, "moved")))
	forget(flags)
	s.wantPaths("a moved/b new")
}

func TestLongExclusionsAreRecorded(t *testing.T) {
	s := newSource(t, "a", "secret")
	s.write(".gitignore", strings.Repeat("\xff"+strings.Repeat("x", 200)+"\n", 4000)+"secret\n.gitignore")
	s.rerun(ignore.Options{Git: true}, false)
	s.wantPaths("a")
	must.Do(os.Remove(s.path(".gitignore")))
	s.rerun(ignore.Options{}, false)
	s.wantPaths("a")
}
