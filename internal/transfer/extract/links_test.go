package extract

import (
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// A link that leads outside is skipped, and what else there is comes.
func TestLinksStayInside(t *testing.T) {
	testbed.NeedLinks(t)
	for what, entries := range map[string][]entry{
		"parent":       {dirEntry("."), {name: "a", link: "../escaped"}},
		"absolute":     {dirEntry("."), {name: "a", link: "/etc/passwd"}},
		"late climber": {dirEntry("."), {name: "a", link: "b/../../escaped"}},
		"too long":     {dirEntry("."), {name: "a", link: strings.Repeat("x/", 3000)}},
		"through one":  {dirEntry("."), {name: "a", link: "good/.."}},
	} {
		out := filepath.Join(t.TempDir(), "out")
		done, err := extract(archiveOf(t, append(entries, entry{name: "file", text: "x"}, entry{name: "good", link: "file"})...), out, false)
		if err != nil || done.Skipped != 1 {
			t.Errorf("%s: %+v, %v", what, done, err)
		}
		if got := transfertest.Files(t, out); !slices.Equal(got, []string{"file", "good"}) {
			t.Errorf("%s: wrote %v", what, got)
		}
	}
}

func TestLinksAreSkipped(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	done, err := extract(archiveOf(t, dirEntry("."), entry{name: "l", link: "/etc/passwd"}), out, false)
	if err != nil || done.Skipped != 1 || len(transfertest.Files(t, out)) != 0 {
		t.Errorf("%+v, %v, wrote %v", done, err, transfertest.Files(t, out))
	}
}

func TestStaysInside(t *testing.T) {
	for _, test := range []struct {
		name, target string
		want         bool
	}{
		{"l", "a", true}, {"l", "./a/b", true}, {"d/l", "../a", true}, {"d/l", "..", true}, {"d/e/l", "../../a", true},
		{"l", "..", false}, {"d/l", "../..", false}, {"l", "", false}, {"l", "/a", false},
		{"d/l", "a/..", false}, {"l", "a\x00b", false},
		{"l", `a\b`, runtime.GOOS != "windows"}, {"l", "2024-01-01T10:00:00", runtime.GOOS != "windows"},
	} {
		if got := staysInside(test.name, test.target); got != test.want {
			t.Errorf("%s to %q: %v", test.name, test.target, got)
		}
	}
}

// A link made after its folder was finished would change the folder's time, or be refused
// if the folder is read-only.
func TestLinksInFinishedFolders(t *testing.T) {
	testbed.NeedLinks(t)
	out := t.TempDir()
	dir, when := filepath.Join(out, "d"), time.Unix(1e9, 0)
	t.Cleanup(func() { _ = os.Chmod(dir, 0o755) })
	tree := archiveOf(t, dirEntry("."), entry{name: "d", dir: true, mode: 0o555, mtime: when},
		entry{name: "d/l", link: "../z"}, entry{name: "z", text: "last"})
	if _, err := extract(tree, out, true); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "l")); string(text) != "last" {
		t.Fatalf("link: %q, %v", text, err)
	}
	if info, err := os.Stat(dir); err != nil || !info.ModTime().Equal(when) {
		t.Errorf("the folder has lost its time (%v)", err)
	}
}

func TestLinksThroughExistingLinks(t *testing.T) {
	testbed.NeedLinks(t)
	out := t.TempDir()
	transfertest.Put(out, "d/file", "mine")
	for name, target := range map[string]string{"up": "..", "abs": t.TempDir(), "in": "d", "late": "in/../..", "loop": "loop"} {
		must.Do(os.Symlink(target, filepath.Join(out, name)))
	}
	done := must.Get(FromTar(out, archiveOf(t, dirEntry("."), entry{name: "a", link: "up/x"}, entry{name: "b", link: "abs"},
		entry{name: "c", link: "late"}, entry{name: "e", link: "a/y"}, entry{name: "f", link: "loop"}, entry{name: "Here", link: "."},
		entry{name: "g", link: "here/up"}, entry{name: "good", link: "Here/in/file"}), Options{}))
	if want := []string{"a", "b", "c", "e", "f", "g"}; !slices.Equal(done.Outside, want) {
		t.Errorf("skipped %q, want %q", done.Outside, want)
	}
	if text, err := os.ReadFile(filepath.Join(out, "good")); string(text) != "mine" {
		t.Errorf("the link that stays inside: %q, %v", text, err)
	}
}

func TestLinksAreUpdated(t *testing.T) {
	testbed.NeedLinks(t)
	out, o := t.TempDir(), Options{History: newHistory()}
	for _, target := range []string{"v1", "lib/../v2"} {
		done := must.Get(FromTar(out, archiveOf(t, dirEntry("."), entry{name: "current", link: target}, dirEntry("lib")), o))
		if got := must.Get(os.Readlink(filepath.Join(out, "current"))); got != path.Clean(target) || len(done.Moved) > 0 {
			t.Errorf("the link to %s leads to %s: %+v", target, got, done)
		}
	}
}
