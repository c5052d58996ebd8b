package extract

import (
	"io/fs"
	"os"
	"path"
	"strings"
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
					x.done.Kept = append(x.done.Kept, at.path)
				}
			} else if err := l.create(f.root); err != nil {
				return err
			}
		}
	}
	return nil
}

// create replaces another link of the same name, but nothing else.
func (l link) create(dir *os.Root) error {
	if info, err := dir.Lstat(l.name); err == nil && info.Mode()&fs.ModeSymlink != 0 {
		if err := dir.Remove(l.name); err != nil {
			return err
		}
	}
	return dir.Symlink(l.target, l.name)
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
