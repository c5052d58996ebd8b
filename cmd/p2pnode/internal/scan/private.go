package scan

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// Private recognizes the paths that must never be published with their folder: repos, since each holds the private key
// of a node, and copies of this node's key.
type Private struct {
	repo fs.FileInfo // the one in use, by whatever name it is reached; nil if there is none
	key  []byte      // its private key
}

// OpenPrivate returns the Private of the repo in dir, which need not exist.
func OpenPrivate(dir string) Private {
	var p Private
	if info, err := os.Stat(dir); err == nil { // a missing repo cannot be published
		p.repo = info
	}
	p.key, _ = os.ReadFile(filepath.Join(dir, "key"))
	return p
}

// is reports whether name is a repo, or a file with the private key of the repo in use.
func (p Private) is(name string, info fs.FileInfo) bool {
	if info.IsDir() {
		isOwnRepo := p.repo != nil && os.SameFile(info, p.repo)
		return isOwnRepo || repodir.Holds(name)
	}
	if !info.Mode().IsRegular() || len(p.key) == 0 || info.Size() != int64(len(p.key)) {
		return false
	}
	text, err := os.ReadFile(name)
	return err == nil && bytes.Equal(text, p.key)
}

// Enclosing returns the repo or key that name is or lies in, and "" if name may be published.
func (p Private) Enclosing(name string) (string, error) {
	at, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	if real, err := filepath.EvalSymlinks(at); err == nil { // a pipe may have no other name
		at = real
	}
	for {
		if info, err := os.Stat(at); err == nil && p.is(at, info) {
			return at, nil
		}
		up := filepath.Dir(at)
		if up == at {
			return "", nil
		}
		at = up
	}
}
