//go:build !linux

package volume

// Probe fails with ErrFull if a quota keeps this user from allocating size bytes on the file system of dir. This
// system has no cheap way to try that, so it returns nil.
func Probe(string, int64) error { return nil }
