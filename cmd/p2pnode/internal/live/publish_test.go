package live

import (
	"archive/tar"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func openNode(t *testing.T) *node.Node {
	n := must.Get(node.Open(t.Context(), node.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Network: "live-test", NoMDNS: true, NoNATTraversal: true}))
	t.Cleanup(func() { n.Close() })
	return n
}

// source is a published folder.
type source struct {
	*Publisher
	t       *testing.T
	dir     string
	options PublishOptions
}

func newSource(t *testing.T, paths ...string) *source {
	t.Parallel()
	s := &source{t: t, dir: filepath.Join(must.Get(filepath.EvalSymlinks(t.TempDir())), "maps")}
	s.options = PublishOptions{Client: control.Local(control.New(openNode(t), control.Options{})), Repo: t.TempDir(), Warn: t.Logf, Note: t.Logf,
		Add: control.AddOptions{Share: &control.ShareOptions{Live: s.dir}}, Watch: scan.Watch{Source: scan.Source{Path: s.dir}}}
	for _, at := range paths {
		s.write(at, at)
	}
	s.Publisher = must.Get(OpenPublisher(s.options))
	t.Cleanup(func() { s.Close(); s.options.Client.Close() })
	return s
}

func (s *source) restart() {
	s.Close()
	s.Publisher = must.Get(OpenPublisher(s.options))
}

func (s *source) path(at string) string { return filepath.Join(s.dir, at) }

func (s *source) write(at, text string) {
	must.Do(errors.Join(os.MkdirAll(filepath.Dir(s.path(at)), 0o777), os.WriteFile(s.path(at), []byte(text), 0o644)))
}

// counts are the files of a version, and those that were hashed or deleted for it.
type counts struct{ files, hashed, deleted int }

// wantVersion publishes the folder, and checks the version's counts.
func (s *source) wantVersion(want counts) Published {
	s.t.Helper()
	v, err := s.Publish(s.t.Context())
	must.Succeed(s.t, err)

	got := counts{files: v.Files, hashed: v.Hashed, deleted: v.Deleted}
	if got != want {
		s.t.Fatalf("published %+v, want %+v", got, want)
	}
	return v
}

// wantNoVersion checks that the folder has nothing to publish.
func (s *source) wantNoVersion() {
	s.t.Helper()
	s.wantVersion(counts{})
}

func (s *source) wantRefusal(cause string) {
	s.t.Helper()
	if _, err := s.Publish(s.t.Context()); err == nil || !strings.Contains(err.Error(), cause) {
		s.t.Fatalf("got %v, want %q", err, cause)
	}
}

func TestOnlyChangedFilesAreHashed(t *testing.T) {
	s := newSource(t, "a", "d/b", "d/c", "e/f", ".p2pnode/index")
	first := s.wantVersion(counts{files: 4, hashed: 4})
	s.wantNoVersion()
	s.write("d/b", "new text")
	s.wantVersion(counts{files: 4, hashed: 1})
	if _, err := OpenPublisher(s.options); err == nil {
		t.Error("a second publisher has started")
	}
	s.options.Watch.Ignore.Exclude = []string{"f"}
	s.restart()
	if s.wantVersion(counts{files: 3, deleted: 1}).Ticket != first.Ticket {
		t.Error("the ticket has changed")
	}
	must.Get(s.options.Client.Withdraw(t.Context(), first.Ticket))
	s.wantRefusal(ErrEnded.Error())
}

func TestVersionsEqualAFreshAdd(t *testing.T) {
	s, r := newSource(t, "keep"), rand.New(rand.NewPCG(1, 0))
	anyPath := func() string { return s.path(fmt.Sprintf("%d/%d/%d", r.IntN(3), r.IntN(3), r.IntN(3))[:1+2*r.IntN(3)]) }
	for i := range 8 {
		for j := range 8 { // many of these fail
			name := anyPath()
			_ = os.MkdirAll(filepath.Dir(name), 0o777)
			_ = os.WriteFile(name, fmt.Append(nil, i, j), 0o644)
		}
		_, _ = os.RemoveAll(anyPath()), os.Rename(anyPath(), anyPath())
		s.o.Watch.AllowDeletes = true
		must.Get(s.Publish(t.Context()))
		pack := func(w *tar.Writer) error {
			return scan.New(scan.Options{NeededModes: true}).PackSource(t.Context(), w, s.o.Watch.Source)
		}
		if fresh := must.Get(s.o.Client.AddTree(t.Context(), pack, control.AddOptions{OnlyHash: true}, nil)); fresh.Cid != s.last.Cid {
			t.Fatalf("version %d is %s, and a fresh add %s", i, s.last.Cid, fresh.Cid)
		}
	}
}

func TestMassDeletionNeedsConsent(t *testing.T) {
	s := newSource(t, "d/a", "d/b", "d/c")
	s.wantVersion(counts{files: 3, hashed: 3})
	must.Do(os.Rename(s.path("d"), s.path("renamed")))
	s.wantVersion(counts{files: 3, hashed: 3})
	must.Do(os.Rename(s.dir, s.dir+"-away"))
	s.wantRefusal("maps")
	s.write("marker", "")
	s.wantRefusal("delete 3 of 3")
	must.Do(os.Remove(s.indexFile))
	s.restart()
	s.wantRefusal("delete 3 of 3")
	s.options.Watch.AllowDeletes = true
	s.restart()
	s.wantVersion(counts{files: 1, hashed: 1, deleted: 3})
	must.Do(os.Remove(s.path("marker")))
	s.wantRefusal("delete 1 of 1")
}

// An unreadable pattern file fails the listing of its folder, even for root.
func TestUnreadableFolderStays(t *testing.T) {
	s := newSource(t, "a", "b", "d/c")
	s.options.Watch.Ignore.Git = true
	s.restart()
	s.wantVersion(counts{files: 3, hashed: 3})
	s.write("d/.gitignore", "no text\x00")
	must.Do(os.Remove(s.path("d/c")))
	s.write("a", "new text")
	if v := s.wantVersion(counts{files: 3, hashed: 1}); v.Stale != 1 {
		t.Errorf("the version has %d stale paths, want 1", v.Stale)
	}
}

func TestRestlessFileKeepsItsLastVersion(t *testing.T) {
	s := newSource(t, "a", "log")
	s.wantVersion(counts{files: 2, hashed: 2})
	before, lines := s.last.Find("log").Cid, ""
	s.write("a", "new text")
	s.write("p2pnode-unfinished-00000000/x", "")       // each scan reports it
	s.patience, s.o.Watch.Ignore.Git = time.Hour, true // which a single busy file does not use up
	s.o.Watch.OnLeftOut = func(string, string) {
		lines += "line\n"
		s.write("log", lines)
	}
	for deadline := time.Now().Add(time.Minute); must.Get(s.Publish(t.Context())).Hashed == 0; { // until the times of a have settled
		if time.Now().After(deadline) {
			t.Fatal("the calm file is not published")
		}
	}
	if s.last.Find("log").Cid != before {
		t.Error("the restless file was published")
	}
	s.restart()
	s.wantVersion(counts{files: 2, hashed: 1})
}

func TestUnservedFileIsHashedAgain(t *testing.T) {
	s := newSource(t, "a", "d/b")
	s.o.Add.InPlace = true
	s.wantVersion(counts{files: 2, hashed: 2})
	s.write("d/b", "new")
	var stamp scan.Stamp
	for stamp == (scan.Stamp{}) {
		stamp = must.Get(s.scan(t.Context())).Find("d").Find("b").Stamp
	}
	s.last.Find("d").Find("b").Stamp = stamp // as if the write had left the times alone
	s.wantNoVersion()
	s.doubtUnserved(t.Context())
	s.wantVersion(counts{files: 2, hashed: 1})
}
