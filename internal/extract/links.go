package extract

import (
	"io/fs"
	"path"
	"strings"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// link is a symbolic link. It is made after everything else in its folder, so that nothing
// is written through it, and before the folder gets its mode and time.
type link struct{ name, target string }

// makeLinks makes the links of the open folders from number i on.
func (x *extraction) makeLinks(i int) error {
	for _, f := range x.folders[i:] {
		for _, l := range f.links {
			if at := f.placeOf(l.name); x.kept(at) != nil {
				if target, _ := f.root.Readlink(l.name); target != l.target {
					x.noteKept(at)
				}
			} else if err := x.makeLink(at, l.target); err != nil {
				return err
			}
		}
	}
	return nil
}

// makeLink replaces another link of the same name, but nothing else. It skips the link on a file
// system that has none.
func (x *extraction) makeLink(at place, target string) error {
	if info, err := at.root.Lstat(at.name); err == nil && info.Mode()&fs.ModeSymlink != 0 {
		if err := at.root.Remove(at.name); err != nil {
			return err
		}
	}
	err := x.symlink(at.root, target, at.name)
	if !outfile.Unsupported(err) {
		return err
	}
	x.done.Skipped++
	x.done.Unlinked = append(x.done.Unlinked, at.path)
	return nil
}

// staysInside reports whether a link at name to target leads to a place below the
// root whatever other such links there are. A ".." is allowed at the beginning
// only, where it goes up from real folders: behind the name of another link it
// would go up from wherever that leads.
func staysInside(name, target string) bool {
	if target == "" || path.IsAbs(target) || strings.Contains(target, "\x00") || checkSystemTarget(target) != nil {
		return false
	}
	depth := strings.Count(name, "/") // folders above the link
	down := false
	for part := range strings.SplitSeq(target, "/") {
		switch part {
		case "", ".":
		case "..":
			if depth--; down || depth < 0 {
				return false
			}
		default:
			down = true
		}
	}
	return true
}
