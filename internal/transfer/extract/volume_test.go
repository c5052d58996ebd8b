package extract

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

type spelling struct{ noCase, noAccents bool }

func always(answer bool) func() bool { return func() bool { return answer } }

// What a volume takes for one name is left out and told, and nothing is written over.
func TestNamesAlike(t *testing.T) {
	one, two := "caf\u00e9", "cafe\u0301"
	for _, test := range []struct {
		what string
		spelling
		leftOut []string
	}{
		{what: "Linux"},
		{what: "case", spelling: spelling{noCase: true}, leftOut: []string{"MAKE", "d", "make"}},
		{what: "accents", spelling: spelling{noAccents: true}, leftOut: []string{two}},
		{what: "both", spelling: spelling{true, true}, leftOut: []string{"MAKE", two, "d", "make"}},
	} {
		out := filepath.Join(t.TempDir(), "out")
		v := volumeAt(out)
		v.noCase, v.noAccents = always(test.noCase), always(test.noAccents)
		done, err := To(out, archiveOf(t, dirEntry("."),
			dirEntry("D"), entry{name: "D/x", text: "1"}, entry{name: "Make", text: "first"}, entry{name: "MAKE", text: "2"},
			entry{name: one, text: "first"}, entry{name: two, text: "2"}, dirEntry("d"), dirEntry("d/e"), entry{name: "d/e/y", text: "3"},
			entry{name: "make", link: "D"}, entry{name: "z", text: "last"}), Options{Symlinks: true, volume: v})
		if err != nil {
			t.Fatalf("%s: %v", test.what, err)
		}
		if !slices.Equal(done.LeftOut, test.leftOut) {
			t.Errorf("%s: left out %q, want %q", test.what, done.LeftOut, test.leftOut)
		}
		written := files(t, out)
		for _, name := range test.leftOut {
			if slices.Contains(written, name) || slices.Contains(written, name+"/") {
				t.Errorf("%s: wrote %s", test.what, name)
			}
		}
		if !slices.Contains(written, "z") || !slices.Contains(written, "D/x") {
			t.Errorf("%s: wrote %q", test.what, written)
		}
	}
}

// The folder itself is asked, and nothing of that stays.
func TestSpellingOf(t *testing.T) {
	dir := t.TempDir()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	got := spelling{volumeAt(dir).noCase(), volumeAt(dir).noAccents()}
	if left := files(t, dir); len(left) > 0 {
		t.Errorf("left %q", left)
	}
	for _, c := range []struct {
		name, other string
		one         bool
	}{{"a", "A", got.noCase}, {"\u00e9", "e\u0301", got.noAccents}} {
		if err := root.WriteFile(c.name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := root.Lstat(c.other); err == nil != c.one {
			t.Errorf("%q and %q: %v, and spelling is %+v", c.name, c.other, err, got)
		}
	}
}
