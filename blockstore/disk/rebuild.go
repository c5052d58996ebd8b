package disk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// RebuildResult is the result of RebuildIndex.
type RebuildResult struct {
	Blocks   int64 // blocks in the new index
	Bytes    int64 // size of their data
	BadBytes int64 // corrupt bytes in the segments that this run read
}

// RebuildIndex rebuilds the index of the store in dir by hashing all segments. The store must not be open. The old
// index is replaced once the new one is complete and durable. An interrupted rebuild changes nothing, and the next
// one resumes it unless the store was opened in between. Deleted blocks that were not yet compacted reappear.
func RebuildIndex(ctx context.Context, dir string, o Options) (RebuildResult, error) {
	s := &Store{dir: dir, opts: o.withDefaults()}
	res, err := s.rebuild(ctx)
	if err != nil {
		return res, fmt.Errorf("rebuild index of %s: %w", dir, err)
	}
	return res, nil
}

func (s *Store) rebuild(ctx context.Context) (RebuildResult, error) {
	if err := s.openLayout(); err != nil {
		return RebuildResult{}, err
	}
	if s.readOnly {
		return RebuildResult{}, ErrReadOnly
	}
	var err error
	if s.segs, err = segment.List(s.segmentsDir()); err != nil {
		return RebuildResult{}, err
	}
	defer s.segs.Close()
	if err := s.roomForIndex(); err != nil {
		return RebuildResult{}, err
	}
	if err := s.removeClean(); err != nil {
		return RebuildResult{}, err
	}
	res, err := s.replaceIndex(ctx, s.indexDir())
	if err != nil || len(s.segs.Numbers()) > 0 {
		return res, err
	}
	return res, s.markUsed()
}

// markUsed records in an index without segments that their loss is accepted: see Unused.
func (s *Store) markUsed() error {
	if err := s.openIndexIn(s.indexDir(), false); err != nil {
		return err
	}
	_, err := s.index().Update(nil, &index.Position{Segment: 1})
	return errors.Join(err, s.closeIndex())
}

// replaceIndex makes the index in dir anew. A crash before the new one is
// complete leaves the old one, or a damaged one, and Open rebuilds that.
func (s *Store) replaceIndex(ctx context.Context, dir string) (RebuildResult, error) {
	fresh := unfinished(dir)
	if err := s.resumeIndex(ctx, fresh); err != nil {
		return RebuildResult{}, err
	}
	res, err := s.rebuildInto(ctx)
	if err != nil {
		if ctx.Err() == nil || s.readOnly { // else the next one goes on with it
			err = errors.Join(err, outfile.RemoveAll(fresh))
		}
		return res, err
	}
	return res, moveIndex(fresh, dir)
}

// unfinished returns the folder in which the index for dir is built. It lies inside dir, which may be a disk of its own.
// A partial index there can be resumed only until the store is opened, because segments then grow and are removed.
func unfinished(dir string) string { return filepath.Join(dir, "new") }

// moveIndex replaces the index in dir by the closed one in from. Until it has all files, a check finds it damaged.
func moveIndex(from, dir string) error {
	if err := removeIndex(dir); err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := outfile.Rename(filepath.Join(from, e.Name()), filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	if err := outfile.Remove(from); err != nil {
		return err
	}
	return volume.SyncDir(dir)
}

// removeIndex durably removes the files of the index in dir, and leaves folders such as lost+found.
func removeIndex(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		if err := outfile.Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return volume.SyncDir(dir)
}

// resumeIndex opens the index that an interrupted rebuild has left in dir, or a new one. One that has lost
// anything, or knows segments that are gone, is discarded.
func (s *Store) resumeIndex(ctx context.Context, dir string) (err error) {
	// Nothing is acknowledged on the way; Close makes it durable as a whole.
	if err = s.openIndexIn(dir, true); err == nil {
		if _, err = s.index().Load(); err == nil {
			err = s.checkIndex(ctx)
		}
		for n := range s.index().Accounts() {
			if _, there := s.segs.Size(n); !there {
				err = errors.Join(err, ErrIndex)
			}
		}
	}
	if err == nil {
		return nil
	}
	if err := errors.Join(ctx.Err(), s.closeIndex()); err != nil {
		return err
	}
	if err := outfile.RemoveAll(dir); err != nil {
		return err
	}
	return s.openIndexIn(dir, true)
}

func (s *Store) openIndexIn(dir string, noSync bool) error {
	x, err := index.Open(dir, index.Options{NoSync: noSync, Logger: s.opts.Logger})
	s.current.Store(x)
	return err
}

// rebuildInto enters into the open index all segments behind its mark, and closes it.
func (s *Store) rebuildInto(ctx context.Context) (res RebuildResult, err error) {
	defer func() {
		res.Blocks, res.Bytes = s.index().State().Blocks, s.index().State().Bytes
		if closeErr := s.closeIndex(); err == nil {
			err = closeErr
		}
	}()
	mark := s.index().State().Mark
	for _, n := range s.segs.Numbers() {
		if n <= mark.Segment && mark != (index.Position{}) {
			continue
		}
		scanned, err := s.rebuildSegment(ctx, n)
		if err != nil {
			return res, fmt.Errorf("read segment %d: %w", n, err)
		}
		for _, b := range scanned.Bad {
			res.BadBytes += b.To - b.From
		}
		size, _ := s.segs.Size(n)
		res.BadBytes += max(0, size-scanned.End)
		// Open truncates any bytes that follow in the last segment.
		if _, err := s.index().Update(nil, &index.Position{Segment: n, Offset: scanned.End}); err != nil {
			return res, err
		}
	}
	return res, nil
}

func (s *Store) rebuildSegment(ctx context.Context, n uint32) (segment.ScanResult, error) {
	if err := s.syncSegment(n); err != nil {
		return segment.ScanResult{}, err
	}
	in := indexer{s: s, segment: n}
	res, err := s.segs.Scan(ctx, n, segment.HeaderSize, in.visit)
	if err != nil {
		return res, err
	}
	s.reportBad(n, res)
	return res, in.flush()
}

// openIndex opens the index, or a copy of it if the store is read-only, and proves that it is complete. One that
// is missing, damaged or incomplete is rebuilt from the segments.
func (s *Store) openIndex(ctx context.Context) error {
	dir := s.indexDir()
	if s.readOnly {
		var err error
		if dir, err = s.copyIndex(); err != nil {
			return err
		}
	}

	// A distrusted index is not even loaded: this error stands, and leads to the rebuild.
	err := errOtherIndex
	if !s.opts.DistrustIndex || len(s.segs.Numbers()) == 0 {
		err = s.loadIndex(ctx, dir, foundIndex)
	}
	if err == nil && !s.readOnly {
		err = errors.Join(outfile.RemoveAll(unfinished(dir)), outfile.RemoveAll(dir+".new")) // as of earlier releases
	}

	// Only a damaged index is rebuilt. With a segment missing, a rebuild would hide the loss of its blocks.
	if !errors.Is(err, ErrIndex) || errors.Is(err, ErrMissing) {
		return err
	}

	switch {
	case errors.Is(err, errNoIndex):
		s.opts.Logger.Warn("index is being rebuilt from the segments, since there is none, as in a backup", "dir", s.dir)
	case errors.Is(err, errOtherIndex):
		s.opts.Logger.Warn("index is being rebuilt from the segments, since it may be that of another copy, as after a rollback", "dir", s.dir)
	default:
		s.opts.Logger.Warn("index is being rebuilt from the segments", "dir", s.dir, "cause", err)
	}
	if err := s.closeIndex(); err != nil {
		s.opts.Logger.Warn("cannot close the damaged index", "err", err)
	}
	res, err := s.replaceIndex(ctx, dir)
	if err != nil {
		return fmt.Errorf("rebuild index: %w", err)
	}
	s.badBytes = res.BadBytes
	if res.BadBytes > 0 {
		s.opts.Logger.Error("index rebuilt; some segment data is corrupt", "blocks", res.Blocks, "bad_bytes", res.BadBytes)
	}
	return s.loadIndex(ctx, dir, rebuiltIndex)
}

// copyIndex makes a temporary copy of the index, which badger can write to.
func (s *Store) copyIndex() (dir string, err error) {
	s.scratch, err = index.Copy(s.indexDir())
	return s.scratch, err
}

// closeIndex closes the index if it is open. Badger then writes a table through a memory map. If a full disk
// could make that crash the process, the index is left open, and its files stay as after a kill.
func (s *Store) closeIndex() error {
	if s.index() == nil {
		return nil
	}
	if !s.readOnly {
		if err := s.roomToClose(); errors.Is(err, ErrFull) {
			return fmt.Errorf("close index: %w", err)
		}
	}
	return s.current.Swap(nil).Close()
}
