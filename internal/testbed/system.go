package testbed

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// NeedLinks skips t where it cannot make symbolic links.
func NeedLinks(t testing.TB) {
	t.Helper()
	link := filepath.Join(t.TempDir(), "link")
	_ = os.Symlink("target", link) // Wine reports success
	if _, err := os.Readlink(link); err != nil {
		t.Skip("Wine makes no symbolic links, and Windows only with a privilege")
	}
}

// Unlocked hides the lock files of open databases, which Windows lets no one else read.
type Unlocked struct{ fs.FS }

// ReadDir implements fs.ReadDirFS.
func (u Unlocked) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(u.FS, name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "LOCK" }), err
}
