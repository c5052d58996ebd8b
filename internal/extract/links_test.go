package extract

import (
	"path/filepath"
	"runtime"
	"slices"
	"testing"
)

// A link that leads outside is skipped, and what else there is comes.
func TestLinksStayInside(t *testing.T) {
	for what, entries := range map[string][]entry{
		"parent":       {dirEntry("."), {name: "a", link: "../escaped"}},
		"absolute":     {dirEntry("."), {name: "a", link: "/etc/passwd"}},
		"late climber": {dirEntry("."), {name: "a", link: "b/../../escaped"}},
		"through one":  {dirEntry("."), {name: "a", link: "good/.."}},
	} {
		out := filepath.Join(t.TempDir(), "out")
		done, err := extract(archiveOf(t, append(entries, entry{name: "file", text: "x"}, entry{name: "good", link: "file"})...), out, true)
		if err != nil || done.Skipped != 1 {
			t.Errorf("%s: %+v, %v", what, done, err)
		}
		if got := files(t, out); !slices.Equal(got, []string{"file", "good"}) {
			t.Errorf("%s: wrote %v", what, got)
		}
	}
}

func TestLinksAreSkipped(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	done, err := extract(archiveOf(t, dirEntry("."), entry{name: "l", link: "/etc/passwd"}), out, false)
	if err != nil || done.Skipped != 1 || len(files(t, out)) != 0 {
		t.Errorf("%+v, %v, wrote %v", done, err, files(t, out))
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
