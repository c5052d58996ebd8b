package repo

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// modesKept tells whether the file system keeps Unix permissions.
const modesKept = false

// giveBack does nothing: the folder decides who owns what is in it.
func giveBack(string) {}

// RestrictFolder keeps other users out of a repo or backup, whose files inherit the folder's access list. A whole drive,
// or a folder that holds other files too, stays as it is.
func RestrictFolder(dir string) {
	entries, err := os.ReadDir(dir)
	foreign := slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		stem, _, _ := strings.Cut(e.Name(), ".")
		return !slices.Contains([]string{"version", "lock", "key", "config", "blocks", "state", "derived", "api", "denylists", "backup"}, stem)
	})
	if abs, _ := filepath.Abs(dir); err == nil && !foreign && filepath.Dir(abs) != abs {
		outfile.Restrict(dir)
	}
}
