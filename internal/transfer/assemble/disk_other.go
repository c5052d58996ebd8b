//go:build !linux

package assemble

import (
	"os"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// allocate gives f its size.
func allocate(f *os.File, size int64, _ bool) error {
	outfile.SetSparse(f, true)
	return f.Truncate(size)
}

func startWriteback(*os.File) {}

// setTime does nothing, so a resumed job fetches small files with a recorded time again.
func setTime(*os.File, time.Time) {}

// hasStableInodes is false, since it is not known: macOS numbers a file on FAT by its first cluster.
func hasStableInodes(*os.File) bool { return false }
