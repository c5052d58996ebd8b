package outfile

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// isSyncable reports whether syncfs is known to reach the disk below f. FUSE, for one, ignores it.
func isSyncable(f *os.File) bool {
	var volume unix.Statfs_t
	err := unix.Fstatfs(int(f.Fd()), &volume)
	kind := uint32(volume.Type)
	return err == nil && (kind == unix.EXT4_SUPER_MAGIC || kind == unix.XFS_SUPER_MAGIC || kind == unix.BTRFS_SUPER_MAGIC)
}

// syncFileSystem syncs the file system of f. Without a journal, ext4 writes its last metadata after it has flushed the
// disk's cache, so an fsync follows.
func syncFileSystem(f *os.File) error {
	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return err
	}
	return f.Sync()
}

// writebackError returns the error of writing f to the disk. syncfs reports none before Linux 5.8, and later only once.
func writebackError(f *os.File) error {
	switch err := unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE); err {
	case nil:
		return nil
	case unix.ENOSYS, unix.EPERM: // a sandbox
		return f.Sync()
	default:
		return &fs.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
}

// punch makes a hole in f, and reports whether the file system can.
func punch(f *os.File, off, size int64) bool {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, size) == nil
}
