package inbox

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/mount"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
)

// checkMounted fails while the disk that last held the folder is unmounted. The folder would be made again below the mount
// point, and the disk would hide its files when it is back.
func (in *Inbox) checkMounted() error {
	if in.mountPoint == "" || mount.IsPoint(in.mountPoint) {
		return nil
	}

	// The user may have pointed a link to another disk. Some systems remove a mount point with its disk.
	existing, err := outdir.RealPath(outdir.Nearest(in.dir))
	if err == nil && !isWithin(existing, in.mountPoint) && !isWithin(in.mountPoint, existing) {
		return nil
	}
	return fmt.Errorf("open %s: the disk at %s is not mounted (mount it, or start the link again): %w", in.dir, in.mountPoint, fs.ErrNotExist)
}

func isWithin(path, dir string) bool {
	const separator = string(filepath.Separator)
	return strings.HasPrefix(path+separator, strings.TrimSuffix(dir, separator)+separator)
}
