package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// appendPoint is where the committer continues. Without a writer, it starts the segment after that of the
// position.
type appendPoint struct {
	writer *segment.Writer
	index.Position
}

// recover indexes the sections after the mark, and truncates a torn tail.
func (s *Store) recover(ctx context.Context) (appendPoint, error) {
	mark := s.index().State().Mark
	numbers := s.segs.Numbers()
	at := appendPoint{Position: mark}
	for i, n := range numbers {
		// The mark's own segment is scanned from the mark, and later ones whole. An earlier one is scanned only if the
		// index has no account of it.
		from := segment.HeaderSize
		if _, known := s.index().Account(n); n == mark.Segment {
			from = max(from, mark.Offset)
		} else if n < mark.Segment && known {
			continue
		}
		tail := tail{number: n, from: from, last: i == len(numbers)-1}
		end, whole, err := s.recoverTail(ctx, tail)
		if err != nil {
			return appendPoint{}, fmt.Errorf("recover segment %d: %w", n, err)
		}

		// The append point never moves back. Writing resumes in the last segment if that ends in a good section, has
		// room, and may be changed.
		if n < mark.Segment {
			continue
		}
		at = appendPoint{Position: index.Position{Segment: n, Offset: end}}
		hasRoom := tail.last && whole && end < s.opts.SegmentSizeMax
		if hasRoom && !s.readOnly && !s.isShared(n) {
			if at.writer, err = s.segs.Resume(n); err != nil {
				return appendPoint{}, err
			}
		}
	}

	if err := s.finishRecovery(at.Position); err != nil {
		if at.writer != nil {
			at.writer.Close()
		}
		return appendPoint{}, err
	}
	return at, nil
}

// isShared reports whether a segment's file also belongs to a copy that was made by hard links. It must then be neither
// extended nor cut.
func (s *Store) isShared(n uint32) bool {
	info, err := os.Stat(s.segs.Path(n))
	return err == nil && outfile.Names(info) > 1
}

// errNoIndex is the state of a backup, which leaves the index out.
var errNoIndex = fmt.Errorf("load index: the index is empty but the segments are not: %w", ErrIndex)

// errOtherIndex is the state of a store over which another was copied, as in a rollback.
var errOtherIndex = fmt.Errorf("load index: it may be that of another copy of the store: %w", ErrIndex)

// An origin says where an index comes from.
type origin int

const (
	foundIndex   origin = iota // an earlier run has left it
	rebuiltIndex               // this one has made it from the segments
)

// loadIndex opens the index in dir, reads its state and, unless the store was
// closed properly, makes sure that no entry is missing.
func (s *Store) loadIndex(ctx context.Context, dir string, from origin) error {
	// The logs are listed first, because opening the index creates one.
	logs, _ := fs.Glob(os.DirFS(dir), "*.mem") // an unreadable folder fails below
	if err := s.openIndexIn(dir, s.readOnly); err != nil {
		return err
	}
	found, err := s.index().Load()
	if err != nil {
		return fmt.Errorf("load index: %w", err)
	}

	// An index without a state is new, which is right only for a store without blocks.
	if !found {
		if s.hasSections() {
			return errNoIndex
		}
		_, err := s.index().Update(nil, &index.Position{})
		return err
	}

	if err := s.checkSegments(); err != nil && len(s.segs.Numbers()) == 0 {
		return err // before anything changes, since their disk may come back
	}

	// An index that was closed in order has no log. One that is there all the same may come from another copy of the
	// store, over which this one was copied.
	closed := readClean(s.cleanPath(), s.index().State())
	if closed == clean && len(logs) > 0 {
		closed = unchecked
	}
	if closed == outdated && from == foundIndex {
		return errOtherIndex
	}

	// Remove the record of the last shutdown before any write, so that a crash is not taken for a clean shutdown.
	if !s.readOnly {
		if err := s.removeClean(); err != nil {
			return err
		}
	}

	if closed == clean {
		return nil
	}
	return s.checkIndex(ctx)
}

// removeClean durably removes the record of a clean shutdown, if there is one.
func (s *Store) removeClean() error {
	err := outfile.Remove(s.cleanPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("clear the record of the last shutdown: %w", err)
	}
	return volume.SyncDir(s.dir)
}

// checkIndex makes sure that no entry is missing.
func (s *Store) checkIndex(ctx context.Context) error {
	err := s.index().Each(func(index.Entry) bool { return ctx.Err() == nil })
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("check index: %w", err)
	}
	return nil
}

// hasSections reports whether any segment has more than its header.
func (s *Store) hasSections() bool {
	for _, n := range s.segs.Numbers() {
		if size, _ := s.segs.Size(n); size > segment.HeaderSize {
			return true
		}
	}
	return false
}

// tail is the part of a segment that the index does not know.
type tail struct {
	number uint32
	from   int64
	last   bool // of the last segment, which alone may be torn
}

// recoverTail enters a tail into the index. It returns where the segment ends
// now, and whether it may be appended to.
func (s *Store) recoverTail(ctx context.Context, t tail) (end int64, whole bool, err error) {
	size, _ := s.segs.Size(t.number)
	if size < t.from {
		if size < segment.HeaderSize && t.last && !s.readOnly {
			s.segs.Remove(t.number) // it was being made
		} else {
			s.opts.Logger.Error("segment is shorter than the index records", "segment", s.segs.Path(t.number),
				"bytes", size, "expected", t.from)
		}
		return size, false, nil
	}
	if size == t.from {
		return size, true, nil
	}

	if err := s.syncSegment(t.number); err != nil {
		return 0, false, err
	}
	in := indexer{s: s, segment: t.number}
	res, err := s.segs.Scan(ctx, t.number, t.from, in.visit)
	if err != nil {
		return 0, false, err
	}
	s.reportBad(t.number, res)

	// Bad bytes at the end of the last segment are a torn write, and are cut off. They stay in an earlier segment,
	// where they are corruption, and after a scan that gave up, since good sections may follow.
	end = size
	if t.last && !res.GaveUp && !s.readOnly {
		end = res.End
	}
	if !s.readOnly {
		if err := s.segs.Trim(t.number, end); err != nil {
			return 0, false, err
		}
	}
	if end < size {
		s.opts.Logger.Warn("truncating a torn write at the end of a segment", "segment", s.segs.Path(t.number), "at", end, "bytes", size-end)
		s.truncated.Add(size - end)
	}

	if err := in.flush(); err != nil {
		return 0, false, err
	}
	s.recovered.Add(in.added)
	return end, end == res.End, nil
}

// syncSegment makes the content of a segment durable. After a kill it may be only in the page cache, and it must
// be on disk before the index lists it: an entry without its block would make Put skip the block as already
// stored.
func (s *Store) syncSegment(n uint32) error {
	if s.readOnly {
		return nil
	}
	size, _ := s.segs.Size(n)
	return s.segs.Trim(n, size)
}

func (s *Store) reportBad(n uint32, res segment.ScanResult) {
	for _, b := range res.Bad {
		s.opts.Logger.Warn("skipping corrupt bytes in a segment", "segment", s.segs.Path(n), "from", b.From, "to", b.To)
	}
	if res.GaveUp {
		s.opts.Logger.Error("segment scan abandoned: too many invalid sections", "segment", s.segs.Path(n), "from", res.End)
	}
}

// finishRecovery moves the mark to the end, and compares the index with the files.
func (s *Store) finishRecovery(end index.Position) error {
	if s.index().State().Mark != end {
		if _, err := s.index().Update(nil, &end); err != nil {
			return err
		}
	}
	if err := s.checkSegments(); err != nil {
		return err
	}
	for n := range s.index().Accounts() {
		if _, ok := s.segs.Size(n); ok {
			continue
		}
		if err := s.index().Forget(n); err != nil {
			return err
		}
	}
	return nil
}

// indexer turns sections of a segment into entries of the index.
type indexer struct {
	s       *Store
	segment uint32
	pending []index.Change
	added   int64
}

// visit is called for each section by the scan of a segment, in a recovery or a rebuild. It queues an index entry for
// the block, unless the index already points to a copy that lies within an existing segment.
func (in *indexer) visit(sec segment.Section) error {
	mh := string(sec.Cid.Hash())
	if sec.Cid.Prefix().MhType == multihash.IDENTITY {
		return nil
	}
	to := locate(in.segment, sec)
	ch := index.Change{Multihash: mh, To: &to}
	old, held, err := in.s.index().Lookup(mh)
	if err != nil {
		return err
	}
	if held {
		if size, ok := in.s.segs.Size(old.Segment); ok && old.Offset+old.SectionSize() <= size {
			return nil
		}
		ch.From = &old // compaction had moved it here when the index was lost in part
	}
	in.pending = append(in.pending, ch)
	if len(in.pending) >= index.ChangesMax {
		return in.flush()
	}
	return nil
}

func (in *indexer) flush() error {
	if len(in.pending) == 0 {
		return nil
	}
	if err := in.s.roomForIndex(); err != nil {
		return err
	}
	n, err := in.s.index().Update(in.pending, nil)
	in.added += int64(n)
	in.pending = in.pending[:0]
	return err
}
