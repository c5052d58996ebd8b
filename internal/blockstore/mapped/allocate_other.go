//go:build !linux

package mapped

// Allocate does nothing: Windows allocates a file when it is extended, and APFS and ZFS copy on write, so they keep no
// space for a later one.
func Allocate(string, int64) error { return nil }
