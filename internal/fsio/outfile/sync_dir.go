//go:build !windows

package outfile

import (
	"cmp"
	"os"
)

// SyncDir makes the names in dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return cmp.Or(SyncFolder(d), d.Close())
}
