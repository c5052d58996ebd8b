package scan

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/cespare/xxhash/v2"

	"github.com/p2pnode/p2pnode/internal/base/ctxio"
)

// A write through a memory mapping changes a file's times only if it is the first to a clean page. So a scan has the
// dirty pages of a changed file written back before it trusts the stamp; see cleanPages. A file in memory, as on tmpfs,
// has no clean pages. It gets a checksum instead, which each full scan compares.

// doubtRewritten invalidates the stamp of each in-memory file below the folder n whose checksum has changed, so that
// the file is read again.
func (n *Node) doubtRewritten(ctx context.Context, dir string) {
	for _, e := range n.Entries {
		switch {
		case e.IsDir:
			e.doubtRewritten(ctx, filepath.Join(dir, e.Name))
		case e.InMemory && e.Sum != checksum(ctx, filepath.Join(dir, e.Name)):
			e.Stamp.Changed = 0
		}
	}
}

// checksum returns 0 unless the path is a readable file.
func checksum(ctx context.Context, path string) uint64 {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return 0
	}
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()

	sum := xxhash.New()
	if _, err := io.Copy(sum, ctxio.Reader(ctx, f)); err != nil {
		return 0
	}
	return sum.Sum64()
}
