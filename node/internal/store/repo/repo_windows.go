package repo

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// modesKept is true if the system keeps Unix permissions.
const modesKept = false

// chownToOwner does nothing: on Windows, files inherit their access from the folder.
func chownToOwner(string) {}

// RestrictFolder keeps other users out of a repo or backup, whose files inherit the folder's access list. A whole drive,
// or a folder that holds other files too, stays as it is.
func RestrictFolder(dir string) {
	entries, err := os.ReadDir(dir)
	foreign := slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return e.Name() != "blocks" && repodir.ClassOf(e.Name()) == repodir.Unlisted
	})
	if abs, _ := filepath.Abs(dir); err == nil && !foreign && filepath.Dir(abs) != abs {
		outfile.Restrict(dir)
	}
}
