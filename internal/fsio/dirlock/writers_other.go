//go:build !linux

package dirlock

// HasWriter reports whether a process is known to have a file open for writing. Only Linux can tell.
func HasWriter(string) bool { return false }
