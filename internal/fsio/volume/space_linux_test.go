package volume

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestSpaceOf: what network and FUSE file systems say of themselves is understood, and a file
// system that takes no more files is full.
func TestSpaceOf(t *testing.T) {
	for name, c := range map[string]struct {
		st          unix.Statfs_t
		free, total int64
	}{
		"ext4":              {unix.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 1000, Bfree: 600, Bavail: 500, Files: 100, Ffree: 90}, 500 * 4096, 1000 * 4096},
		"NFS":               {unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 500}, 500 * 4096, 1000 * 4096},
		"without fragments": {unix.Statfs_t{Bsize: 512, Blocks: 1000, Bavail: 500}, 500 * 512, 1000 * 512},
		"no more files":     {unix.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 1000, Bavail: 500, Files: 100, Ffree: 2}, 0, 1000 * 4096},
	} {
		if free, total := spaceOf(&c.st); free != c.free || total != c.total {
			t.Errorf("%s: %d of %d bytes are free, want %d of %d", name, free, total, c.free, c.total)
		}
	}
}
