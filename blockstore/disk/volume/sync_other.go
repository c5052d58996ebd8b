//go:build !linux

package volume

import (
	"os"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// SyncData makes the data and the size of f durable. On macOS, Sync is F_FULLFSYNC, which flushes the drive's
// cache too.
func SyncData(f *os.File) error { return outfile.Sync(f) }

// allocate gives f size bytes of the disk.
func allocate(f *os.File, size int64) error { return writeZeros(f, size) }
