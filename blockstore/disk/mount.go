package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// ErrMissing means that segments are not where they were, as when their disk is not mounted. The store works again
// once they are back; RebuildIndex gives them up. It matches ErrIndex.
var ErrMissing error = missingError{}

type missingError struct{}

func (missingError) Error() string        { return "stored blocks are missing" }
func (missingError) Is(target error) bool { return target == ErrIndex }

// checkLink fails if dir is a link to nothing. Its target is never created, since it may belong on a missing disk.
func checkLink(dir string) error {
	target, err := os.Readlink(dir)
	if err != nil {
		return nil // no link
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is a link to %s, which does not exist: mount its disk, or remove the link if the disk is lost", dir, target)
	}
	return nil
}

// checkSegments returns ErrMissing if the index has blocks in a segment that is not there.
func (s *Store) checkSegments() error {
	for n, a := range s.index().Accounts() {
		if _, ok := s.segs.Size(n); !ok && a.Blocks != 0 {
			return fmt.Errorf("%w: segment %s with %d blocks does not exist", ErrMissing, s.segs.Path(n), a.Blocks)
		}
	}
	return nil
}

// Unused reports whether the store has never had a block, as far as it can tell: it is new, or its disk is missing.
// RebuildIndex ends that state.
func (s *Store) Unused() bool {
	return len(s.segs.Numbers()) == 0 && s.index().State().Mark == index.Position{}
}

// Abandon closes the store. If Open has created it and it is still unused, Abandon removes it again, which leaves a
// mount point empty.
func (s *Store) Abandon() error {
	remove := s.created && s.Unused()
	if err := s.Close(); err != nil || !remove {
		return err
	}
	err := removeIndex(s.indexDir())
	for _, path := range []string{s.indexDir(), s.segmentsDir(), s.quarantineDir(), s.ballastPath(), s.cleanPath(), s.versionPath()} {
		if info, _ := os.Lstat(path); info != nil && info.Mode()&fs.ModeSymlink == 0 {
			err = errors.Join(err, outfile.Remove(path))
		}
	}
	return err
}

// An openedFolder is the folder of the segments as Open found it. After a disk is mounted or unmounted there, the same paths
// name other files, which a write would destroy, or a place that the disk will hide again.
type openedFolder struct {
	dir  *os.File // kept open, since FAT renumbers a folder otherwise; nil on Windows, where that would lock it
	info fs.FileInfo
}

func (s *Store) rememberFolder() (err error) {
	if s.readOnly || runtime.GOOS == "windows" {
		return nil
	}
	if s.folder.dir, err = os.Open(s.segmentsDir()); err != nil {
		return err
	}
	s.folder.info, err = s.folder.dir.Stat()
	return err
}

// CheckMount returns ErrBroken if a disk was mounted or unmounted at the folder of the segments since Open. Writes fail
// until that is undone, or the store is opened again.
func (s *Store) CheckMount() error {
	if s.folder.dir == nil {
		return nil
	}
	now, err := os.Stat(s.segmentsDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err != nil || !os.SameFile(now, s.folder.info) {
		return fmt.Errorf("%s was mounted, unmounted or moved while the store was open: %w", s.segmentsDir(), ErrBroken)
	}
	return nil
}
