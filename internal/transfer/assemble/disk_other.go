//go:build !linux

package assemble

import (
	"os"
	"time"
)

// allocate gives f its size.
func allocate(f *os.File, size int64, _ bool) error { return f.Truncate(size) }

func startWriteback(*os.File) {}

// setTime does nothing, so a resumed job fetches small files with a recorded time again.
func setTime(*os.File, time.Time) {}

// hasStableInodes is false, since it is not known: macOS numbers a file on FAT by its first cluster.
func hasStableInodes(*os.File) bool { return false }
