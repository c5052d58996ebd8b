//go:build unix

package scan

import (
	"io/fs"
	"syscall"

	"golang.org/x/sys/unix"
)

func identityOf(info fs.FileInfo) (device, inode uint64) {
	s := info.Sys().(*syscall.Stat_t)
	return uint64(s.Dev), uint64(s.Ino)
}

func isLinked(info fs.FileInfo) bool { return info.Sys().(*syscall.Stat_t).Nlink > 1 }

// untouched reports for each entry of n whether it is a file that still has its stamp. It is the inner loop of polling,
// so it resolves the folder's path once. False only means that the caller must check the entry itself.
func untouched(dir string, n *Node) []bool {
	same := make([]bool, len(n.Entries))
	fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return same
	}
	defer unix.Close(fd)
	var s unix.Stat_t
	for i, e := range n.Entries {
		same[i] = !e.IsDir && unix.Fstatat(fd, e.Name, &s, unix.AT_SYMLINK_NOFOLLOW) == nil &&
			e.Stamp.matches(Stamp{s.Size, s.Mtim.Nano(), s.Ctim.Nano(), uint64(s.Ino)})
	}
	return same
}
