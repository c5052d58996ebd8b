package scan

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// leadsOut reports whether a symbolic link at a path in a tree leads out of that tree, so that no receiver creates it.
// For a bundle, top has the names of its entries: the link's real neighbours need not be among them.
func leadsOut(at, target string, top []string) bool {
	if path.IsAbs(target) || filepath.VolumeName(target) != "" {
		return true
	}
	first, _, _ := strings.Cut(path.Join(path.Dir(at), target), "/")
	return first == ".." || (top != nil && !slices.Contains(top, first))
}

// dereferenced returns the target of the link at name, in the place of d. A link that leads nowhere stays as it is. So
// does one to a folder that holds a folder on the way from root, which would never end.
func dereferenced(root, name string, d listed) listed {
	target, err := filepath.EvalSymlinks(name)
	if err != nil {
		return d
	}
	info, err := os.Stat(name)
	if err != nil {
		return d
	}

	for dir := name; info.IsDir() && dir != root; {
		dir = filepath.Dir(dir)
		if real, err := filepath.EvalSymlinks(dir); err != nil || holds(target, real) {
			return d
		}
	}
	return listed{DirEntry: fs.FileInfoToDirEntry(info), changed: d.changed, target: target}
}

// holds reports whether a path is dir, or lies below it.
func holds(dir, name string) bool {
	rel, err := relative(dir, name)
	return err == nil && filepath.IsLocal(rel)
}

// relative is filepath.Rel for paths of which only one may be absolute.
func relative(base, name string) (string, error) {
	base, err := realAbs(base)
	if err != nil {
		return "", err
	}
	name, err = realAbs(name)
	if err != nil {
		return "", err
	}
	return filepath.Rel(base, name)
}

// realAbs is filepath.Abs, except that a ".." leads up from the real working folder, as it does for the system.
func realAbs(name string) (string, error) {
	if filepath.IsAbs(name) {
		return name, nil
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	dir, err = filepath.EvalSymlinks(dir)
	return filepath.Join(dir, name), err
}

// secretBehind returns the secret that the link at name has in its text, or on the way from root to its target.
func secretBehind(root, name string, d listed) Secret {
	text, _ := os.Readlink(name) // the target's path is enough if the link has just gone
	way, err := relative(root, d.target)
	if err != nil { // it is on another volume
		way = d.target
	}

	for _, p := range []string{text, way} {
		parts := strings.Split(filepath.ToSlash(p), "/")
		for i, part := range parts {
			if secret := SecretByName(part, d.IsDir() || i < len(parts)-1); secret != "" {
				return secret
			}
		}
	}
	return ""
}

// checkLink reports a link of a watched folder that leads out of it.
func (w *Watch) checkLink(name string) {
	target, err := os.Readlink(name)
	at, _ := filepath.Rel(w.Path, name) // it begins with that path
	if err == nil && w.OnLinkOut != nil && leadsOut(filepath.ToSlash(at), filepath.ToSlash(target), nil) {
		w.OnLinkOut(name)
	}
}
