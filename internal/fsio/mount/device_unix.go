//go:build unix

package mount

import "golang.org/x/sys/unix"

// beginsDevice reports whether a folder is on another device than the one above it.
func beginsDevice(dir string) bool {
	var self, above unix.Stat_t
	parent := dir + "/.." // filepath.Join would not follow a link
	return unix.Stat(dir, &self) == nil && unix.Stat(parent, &above) == nil && self.Dev != above.Dev
}
