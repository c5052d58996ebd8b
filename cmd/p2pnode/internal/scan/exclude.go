package scan

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
)

// omissions says what a walk does about the entries that it does not visit.
type omissions struct {
	secretAt func(name string, info fs.FileInfo) (Secret, error)
	excluded func(name string)      // by the user's rules
	leftOut  func(name, why string) // as private or secret
}

// walk visits the entries of s, depth first. A folder that is omitted is not read.
func (p *Packer) walk(s Source, omit omissions, visit fs.WalkDirFunc) error {
	type folder struct {
		path  string
		rules ignore.Rules
	}

	// The walk does not announce the end of a folder, so each entry first pops the stack back to its parent.
	var open []folder // from the root to the current one
	return walkListed(s, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return visit(name, d, err)
		}
		isRoot := name == s.Path // the user has named it, so no rule applies
		for len(open) > 1 && open[len(open)-1].path != filepath.Dir(name) {
			open = open[:len(open)-1]
		}
		if !isRoot && open[len(open)-1].rules.Excludes(d.Name(), d.IsDir()) {
			omit.excluded(name)
			return skip(d)
		}

		info, err := d.Info()
		if err != nil {
			return visit(name, d, err)
		}
		entry := d.(listed)
		isPrivate := p.o.Private.is(name, info)
		if entry.target != "" {
			repo, err := p.o.Private.Enclosing(name)
			if err != nil {
				return visit(name, d, err)
			}
			isPrivate = isPrivate || repo != ""
		}
		if isPrivate {
			omit.leftOut(name, whyPrivate)
			return skip(d)
		}

		// rules gives the rules inside this entry, if it is a folder.
		rules := func(string) (ignore.Rules, error) { return ignore.Open(name, s.Ignore) }
		if !isRoot {
			parent := open[len(open)-1].rules
			secret, err := omit.secretAt(name, info)
			if err != nil {
				return visit(name, d, err)
			}
			if secret == "" && entry.target != "" {
				secret = secretBehind(s.Path, name, entry)
			}
			if secret != "" && !parent.Names(d.Name(), d.IsDir()) {
				omit.leftOut(name, secret.leftOutFor(d.Name()))
				return skip(d)
			}
			rules = parent.Enter
		}

		if d.IsDir() {
			inside, err := rules(d.Name())
			if err != nil {
				return err
			}
			open = append(open, folder{name, inside})
		}
		entry.DirEntry = fs.FileInfoToDirEntry(info) // which saves a second lstat
		return visit(name, entry, nil)
	})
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
