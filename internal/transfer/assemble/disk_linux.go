package assemble

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

// allocate gives f its size, and takes the space where the file system can. Leaves then lie in order on the disk,
// however they arrive.
func allocate(f *os.File, size int64, sparse bool) error {
	if sparse {
		return f.Truncate(size)
	}
	if err := unix.Fallocate(int(f.Fd()), 0, 0, size); errno.Is(err, errno.DiskFull) {
		return err
	}
	return f.Truncate(size)
}

// startWriteback is a hint; the fsync that follows reports errors.
func startWriteback(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
}

// setTime sets the modification time if it can.
func setTime(f *os.File, t time.Time) {
	_ = os.Chtimes(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), t, t)
}

// hasStableInodes is false on FAT and exFAT, whose drivers number a file when it enters the cache. exFAT may be
// mounted by FUSE.
func hasStableInodes(f *os.File) bool {
	var st unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &st) != nil {
		return true
	}
	return st.Type != unix.MSDOS_SUPER_MAGIC && st.Type != unix.EXFAT_SUPER_MAGIC && st.Type != unix.FUSE_SUPER_MAGIC
}
