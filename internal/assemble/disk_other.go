//go:build !linux

package assemble

import (
	"os"
	"time"
)

// allocate gives f its size.
func allocate(f *os.File, size int64) error { return f.Truncate(size) }

func startWriteback(*os.File) {}

// setTime does nothing, so a resumed job fetches small files with a recorded time again.
func setTime(*os.File, time.Time) {}
