package errno

import (
	"go/build"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestNoComparisonsElsewhere keeps error numbers out of the files that are built for both Linux and
// Windows. Making an error of a number, as in "Err: syscall.EISDIR", is portable.
func TestNoComparisonsElsewhere(t *testing.T) {
	const root = "../../.."
	number := regexp.MustCompile(`(Err: )?\bsyscall\.E[A-Z0-9]{2,}\b`)
	checked := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (path == filepath.Join(root, "internal", "base", "errno") || strings.HasPrefix(d.Name(), ".")):
			return filepath.SkipDir
		case filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || !builtFor(t, "linux", path) || !builtFor(t, "windows", path):
			return nil
		}
		checked++
		text, err := os.ReadFile(path)
		for _, m := range number.FindAllSubmatch(text, -1) {
			if m[1] == nil {
				t.Errorf("%s: %s never matches on Windows: use errno.Is", path, m[0])
			}
		}
		return err
	})
	if err != nil || checked == 0 {
		t.Fatalf("checked %d files: %v", checked, err)
	}
}

func builtFor(t *testing.T, system, path string) bool {
	c := build.Default
	c.GOOS = system
	ok, err := c.MatchFile(filepath.Split(path))
	if err != nil {
		t.Fatal(err)
	}
	return ok
}
