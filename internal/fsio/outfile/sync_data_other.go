//go:build !linux

package outfile

import "os"

// SyncData makes the data and the size of f durable. On macOS, Sync is F_FULLFSYNC, which flushes the drive's
// cache too.
func SyncData(f *os.File) error { return Sync(f) }
