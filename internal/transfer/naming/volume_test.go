package naming

import (
	"os"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
)

type spelling struct{ noCase, noAccents bool }

// The folder itself is asked, and nothing of that stays.
func TestSpellingOf(t *testing.T) {
	dir := t.TempDir()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	got := spelling{VolumeAt(dir).NoCase(), VolumeAt(dir).NoAccents()}
	if left := outdir.NamesIn(dir, 0); len(left) > 0 {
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
