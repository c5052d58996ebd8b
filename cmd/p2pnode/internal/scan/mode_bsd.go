//go:build darwin || freebsd

package scan

import (
	"io/fs"
	"slices"

	"golang.org/x/sys/unix"
)

// hasModes reports whether the permissions of a path are its own, and not an option of its mount.
func hasModes(name string, _ fs.FileInfo) bool {
	var volume unix.Statfs_t
	_ = unix.Statfs(name, &volume) // an unknown file system counts as one with modes
	return !slices.Contains([]string{"msdos", "msdosfs", "exfat", "ntfs", "smbfs", "webdav"}, unix.ByteSliceToString(volume.Fstypename[:]))
}
