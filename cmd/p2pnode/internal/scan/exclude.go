package scan

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan/ignore"
)

// excluding returns visit without the entries that the rules of s exclude; excluded is called with each.
// An excluded folder is not read. The walk must be depth first.
func (s Source) excluding(excluded func(name string), visit fs.WalkDirFunc) fs.WalkDirFunc {
	if s.Ignore.IsEmpty() {
		return visit
	}
	type folder struct {
		path  string
		rules ignore.Rules
	}

	// The walk does not announce the end of a folder, so each entry first pops the stack back to its parent.
	var open []folder // from the root to the current one
	return func(name string, d fs.DirEntry, err error) error {
		rootFailed := err != nil && name == s.Path
		if d == nil || rootFailed {
			return visit(name, d, err)
		}

		// rules gives the rules inside this entry, if it is a folder. The root itself is never excluded.
		rules := func(string) (ignore.Rules, error) { return ignore.Open(name, s.Ignore) }
		if name != s.Path {
			for len(open) > 1 && open[len(open)-1].path != filepath.Dir(name) {
				open = open[:len(open)-1]
			}
			parent := open[len(open)-1].rules
			if parent.Excludes(d.Name(), d.IsDir()) {
				excluded(name)
				return skip(d)
			}
			rules = parent.Enter
		}

		if d.IsDir() && err == nil {
			inside, err := rules(d.Name())
			if err != nil {
				return err
			}
			open = append(open, folder{name, inside})
		}
		return visit(name, d, err)
	}
}

// skip returns the result with which an fs.WalkDirFunc skips d and everything below it.
func skip(d fs.DirEntry) error {
	if d.IsDir() {
		return filepath.SkipDir
	}
	return nil
}

// Excluded reports whether o excludes path as an entry of the folder that holds it.
func Excluded(path string, o ignore.Options) (bool, error) {
	info, err := os.Stat(path)
	if err != nil {
		return false, nil // reading the path reports this
	}
	dir, name := filepath.Split(filepath.Clean(path))
	rules, err := ignore.Open(filepath.Clean(dir), o.Rooted(dir))
	return err == nil && rules.Excludes(name, info.IsDir()), err
}
