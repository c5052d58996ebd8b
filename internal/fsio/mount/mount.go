// Package mount finds the folders at which disks are mounted. On Windows it finds none.
package mount

import "path/filepath"

// IsPoint reports whether a disk is known to be mounted at a folder. Linux also knows a folder that is mounted from the
// same disk.
func IsPoint(dir string) bool { return isMountRoot(dir) || beginsDevice(dir) }

// PointOf returns the nearest mount point at or above a folder, whose path is absolute and has no links. It is "" for the
// system's root.
func PointOf(dir string) string {
	for ; filepath.Dir(dir) != dir; dir = filepath.Dir(dir) {
		if IsPoint(dir) {
			return dir
		}
	}
	return ""
}
