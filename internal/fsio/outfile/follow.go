package outfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// linksMax is how many links may lead to each other, as on Linux.
const linksMax = 40

// errLinks means links that lead in a circle.
var errLinks = errors.New("too many levels of symbolic links")

// Follow returns the path at the end of all links that path leads through, whether or not
// there is a file yet.
func Follow(path string) (string, error) {
	at := path
	for range linksMax {
		info, err := os.Lstat(at)
		if errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode()&fs.ModeSymlink == 0 {
			return at, nil
		}
		if err != nil {
			return "", err
		}
		target, err := os.Readlink(at)
		if err != nil {
			return "", err
		}
		if !filepath.IsAbs(target) {
			// Not filepath.Join, which takes a ".." behind a link for the folder of the link.
			dir, _ := filepath.Split(at)
			target = dir + target
		}
		dir, name := filepath.Split(target)
		if dir == "" {
			dir = "."
		}
		if dir, err = filepath.EvalSymlinks(dir); err != nil {
			return "", err
		}
		at = filepath.Join(dir, name)
	}
	return "", &fs.PathError{Op: "follow", Path: path, Err: errLinks}
}
