//go:build !windows

package volume

import (
	"cmp"
	"os"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// SyncDir makes the names in dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return cmp.Or(outfile.SyncFolder(d), d.Close())
}
