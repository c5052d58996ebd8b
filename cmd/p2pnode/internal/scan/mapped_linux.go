package scan

import (
	"os"

	"golang.org/x/sys/unix"
)

// cleanPages makes the next write through a mapping change a file's times, unless the file is in memory. It starts the
// writes that the kernel would start within half a minute anyway, and waits for them only on overlayfs.
func cleanPages(f *os.File) (inMemory bool) {
	fd := int(f.Fd())
	var volume unix.Statfs_t
	_ = unix.Fstatfs(fd, &volume) // an unknown file system counts as a disk

	// Write errors are ignored here: they concern the program that wrote the data, and the kernel reports them to it.
	switch uint32(volume.Type) {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC, unix.HUGETLBFS_MAGIC:
		return true
	case unix.OVERLAYFS_SUPER_MAGIC: // the pages belong to the upper file, which only a sync reaches
		_ = unix.Fdatasync(fd)
	default:
		_ = unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	}
	return false
}
