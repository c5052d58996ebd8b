package repodir

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// AddDenylist writes a list to path. If another list is there, both stay, and the new one's name gets its origin and a
// hash. It returns the path that it has written, or "" if the list was there already.
func AddDenylist(path, origin string, list []byte) (string, error) {
	other := fmt.Sprintf("%s-%s-%.4x.deny", strings.TrimSuffix(path, ".deny"), origin, sha256.Sum256(list))
	for _, to := range []string{path, other} {
		here, err := os.ReadFile(to)
		if errors.Is(err, fs.ErrNotExist) {
			return to, writeDenylist(to, list)
		}
		if err != nil || bytes.Equal(here, list) {
			return "", err
		}
	}
	return "", fmt.Errorf("other lists have the names %s and %s: rename one of them", path, other)
}

func writeDenylist(path string, list []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return outfile.Write(path, list, outfile.Options{FolderOwner: true})
}
