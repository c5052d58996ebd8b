package extract

import (
	"fmt"
	"os"

	"github.com/dustin/go-humanize"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	disk "github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

const (
	// ClusterSize is what the size of a file is rounded up to, in bytes.
	ClusterSize = 4096
	// repoSpare is the free space that a repo needs besides the blocks, in bytes: its index, state and reserve.
	repoSpare = 64 << 20
)

// SpaceError reports that a download cannot fit into its destination.
type SpaceError struct {
	Path       string
	Need, Free int64 // bytes
}

func (e *SpaceError) Error() string {
	return fmt.Sprintf("write %s: %v: the download needs %s, and %s are free", e.Path, disk.ErrFull, humanize.IBytes(uint64(e.Need)), humanize.IBytes(uint64(e.Free)))
}

// Unwrap gives the error the class of a full disk.
func (e *SpaceError) Unwrap() error { return disk.ErrFull }

// SpaceAt returns the space of the file system that path is on, or would be made on. total is 0 if it is unknown.
func SpaceAt(path string) (free, total int64) {
	free, total, _ = disk.Space(outdir.Nearest(path))
	return free, total
}

// spaceFor returns the bytes that a file needs on disk, beyond the taken bytes that its part has already.
func spaceFor(e *assemble.Entry, taken int64) int64 {
	return (max(e.Size-e.Holes-taken, 0) + ClusterSize - 1) / ClusterSize * ClusterSize
}

// checkSpace returns a SpaceError for the path shown, unless dir has room for need bytes.
func checkSpace(dir, shown string, need int64) error {
	if free, total := SpaceAt(dir); total > 0 && need > free {
		return &SpaceError{Path: shown, Need: need, Free: free}
	}
	return nil
}

// FitsTwice reports whether there is space for size bytes in a repo, and again at out. A single block always fits,
// since it passes through the repo in any case; so does what goes to a device or a pipe.
func FitsTwice(repo, out string, size int64) bool {
	info, err := os.Stat(out)
	isSpecial := err == nil && !info.IsDir() && !info.Mode().IsRegular()
	if size <= block.SizeMax || isSpecial {
		return true
	}
	repoFree, repoTotal := SpaceAt(repo)
	outFree, outTotal := SpaceAt(out)
	if repoTotal == outTotal { // probably one file system
		repoFree -= min(size, repoFree)
	}
	return (repoTotal == 0 || size <= repoFree-repoSpare) && (outTotal == 0 || size <= outFree)
}

// StageSize returns the bytes that a folder of unfinished files takes on disk.
func StageSize(path string) int64 {
	size, _ := disk.Taken(path) // 0 if it cannot be read
	return size
}
