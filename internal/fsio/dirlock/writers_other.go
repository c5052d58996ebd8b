//go:build !linux

package dirlock

// HasWriter reports whether a process is known to have a file open for writing. Only Linux can tell.
func HasWriter(string) bool { return false }

// IsMountPoint reports whether a disk or another folder is known to be mounted at dir. Only Linux can tell.
func IsMountPoint(string) bool { return false }
