package repo

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// RemoveReadings removes the file in which the commands record what they have read of a document, if there is one.
func (r *Repo) RemoveReadings(doc string) error {
	err := outfile.Remove(filepath.Join(r.dir, repodir.ReadingsPrefix+doc))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the readings of %s: %w", doc, err)
	}
	return nil
}
