package extract

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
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
		v := naming.VolumeAt(out)
		v.NoCase, v.NoAccents = always(test.noCase), always(test.noAccents)
		done, err := FromTar(out, archiveOf(t, dirEntry("."),
			dirEntry("D"), entry{name: "D/x", text: "1"}, entry{name: "Make", text: "first"}, entry{name: "MAKE", text: "2"},
			entry{name: one, text: "first"}, entry{name: two, text: "2"}, dirEntry("d"), dirEntry("d/e"), entry{name: "d/e/y", text: "3"},
			entry{name: "make", link: "D"}, entry{name: "z", text: "last"}), Options{Flags: Flags{Symlinks: true}, volume: v})
		if err != nil {
			t.Fatalf("%s: %v", test.what, err)
		}
		if !slices.Equal(done.LeftOut, test.leftOut) {
			t.Errorf("%s: left out %q, want %q", test.what, done.LeftOut, test.leftOut)
		}
		written := transfertest.Files(t, out)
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
