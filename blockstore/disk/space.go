package disk

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// ballastSize is a reserve in bytes. Badger creates a table as a sparse file and fills it through a map, which is SIGBUS
// on a full disk. So the store stops well before that (see index.SpaceMin), and keeps a ballast file, which it deletes
// if other programs fill the disk.
const ballastSize = 2 * index.UpdateSpaceMin

// SpaceFor returns the most bytes that a Put of the blocks needs.
func SpaceFor(blocks []block.Block) (need int64) {
	for _, b := range blocks {
		need += int64(b.Size()) + segment.SectionHeaderMax
	}
	return need
}

// checkSpace fails with ErrFull if writing need bytes would leave too little on the disk of the segments. An
// urgent write frees space in the end, so it may use the reserve, except the part that the index needs to record
// it.
func (s *Store) checkSpace(need int64, urgent bool) error {
	if urgent {
		return s.makeRoom(s.segmentsDir(), need+index.UpdateSpaceMin)
	}
	r, err := s.room()
	if err != nil {
		return err
	}
	floor := s.floor(r.total)
	if s.hasBallast() {
		r.free += ballastSize
	}
	if r.free-need < floor {
		return fmt.Errorf("%w: %d bytes are free, %d are needed and %d reserved", r.full, r.free, need, floor)
	}
	return s.probeQuota(s.segmentsDir(), r.free, need, index.UpdateSpaceMin)
}

// floor returns how many bytes Put leaves free on a file system of a size.
func (s *Store) floor(total int64) int64 {
	floor := s.opts.FreeSpaceMin
	if floor <= 0 {
		floor = min(total/20, freeSpaceDefaultMax)
	}
	return max(floor, index.SpaceMin)
}

// A disk quota allows less than the file system reports as free, and is hit without warning, by badger too. So
// the store probes for space before it writes. It probes a large step at once, and counts later writes against
// that.
const (
	provenStep = 128 << 20 // bytes
	// provenFreeMin is how many bytes must be free for the store to probe at all. Quotas are for users that share a
	// large disk.
	provenFreeMin = 32 * provenStep
	// updateCost is more than an update of a database writes as a rule, in bytes.
	updateCost = 256 << 10
)

// probeQuota fails with ErrFull unless the quota allows need bytes, and kept bytes more. free is the free space
// that the file system reports.
func (s *Store) probeQuota(dir string, free, need, kept int64) error {
	if free < provenFreeMin || s.proven.Add(-need) >= 0 {
		return nil
	}
	s.proven.Store(0)
	if s.opts.probe(dir, need+kept+provenStep) == nil {
		s.proven.Store(provenStep)
		return nil
	}
	return s.opts.probe(dir, need+kept)
}

// MakeRoom returns ErrFull unless need bytes are available for a write that must work on a full disk, such as a
// deletion or a pin, in or beside the store. It deletes the ballast file if necessary.
func (s *Store) MakeRoom(need int64) error { return s.makeRoom(s.dir, need) }

// makeRoom is MakeRoom for one of the store's folders, each of which may be on a disk of its own.
func (s *Store) makeRoom(dir string, need int64) error {
	err := s.hasRoom(dir, need)
	if errors.Is(err, ErrFull) && s.hasBallast() {
		if err := outfile.Remove(s.ballastPath()); err == nil {
			s.opts.Logger.Warn("disk is full: deleted the ballast file to free space", "dir", s.dir)
		}
		err = s.hasRoom(dir, need)
	}
	return err
}

func (s *Store) hasRoom(dir string, need int64) error {
	free, _, err := s.opts.space(dir)
	if err != nil {
		return fmt.Errorf("check free space: %w", err)
	}
	if free < need {
		return fmt.Errorf("%w: %d bytes are free in %s, %d are needed", ErrFull, free, dir, need)
	}
	return s.probeQuota(dir, free, updateCost, need)
}

// CheckIndexDisk returns ErrFull if the index lies on a disk of its own that is full. Removing blocks frees nothing there.
func (s *Store) CheckIndexDisk() error {
	free, _, err := s.opts.space(s.indexDir())
	if err != nil || free >= index.UpdateSpaceMin {
		return nil
	}
	if besides, _, err := s.opts.space(s.segmentsDir()); err != nil || besides < index.SpaceMin {
		return nil // it may be the same disk
	}
	return fmt.Errorf("%w: %d bytes are free in %s", ErrFull, free, s.indexDir())
}

// roomForIndex makes sure that the index, or the copy of it, can grow.
func (s *Store) roomForIndex() error {
	if s.readOnly {
		return volume.CheckSpace(s.scratch, index.UpdateSpaceMin)
	}
	return s.makeRoom(s.indexDir(), index.UpdateSpaceMin)
}

// fillingTime is how long roomToClose watches a disk that is nearly full.
const fillingTime = 100 * time.Millisecond

// roomToClose makes sure that the index can write its last table. Badger reserves no space for that, and a program that
// has filled the disk takes the ballast's space as soon as it is free. So the room must also last, at the rate at which
// it shrinks.
func (s *Store) roomToClose() error {
	if err := s.makeRoom(s.indexDir(), index.CloseSpaceMin); err != nil {
		return err
	}
	before, _, err := s.opts.space(s.indexDir())
	if err != nil || before >= index.SpaceMin {
		return err
	}

	time.Sleep(fillingTime)
	after, _, err := s.opts.space(s.indexDir())
	if taken := max(0, before-after); err == nil && after-taken < index.CloseSpaceMin {
		return fmt.Errorf("%w: another program is filling the disk of %s", ErrFull, s.indexDir())
	}
	return err
}

// adjustBallast lets Open work on a full disk: it deletes the ballast file, or else makes the store read-only.
// If there is enough space, it creates the ballast file again.
func (s *Store) adjustBallast() {
	if s.readOnly {
		return
	}
	if err := s.roomForIndex(); err != nil {
		s.opts.Logger.Warn("disk is full: store is read-only", "dir", s.dir, "err", err)
		s.readOnly, s.refusal = true, err
		return
	}
	isMissing := !s.hasBallast() || volume.IsHollow(s.ballastPath())
	if isMissing && s.checkSpace(ballastSize, false) == nil {
		if err := volume.Reserve(s.ballastPath(), ballastSize); err != nil {
			s.opts.Logger.Warn("cannot create the ballast file", "dir", s.dir, "err", err)
		}
	}
}

func (s *Store) hasBallast() bool {
	info, err := os.Stat(s.ballastPath())
	return err == nil && info.Size() == ballastSize
}

// ErrLimit means that the store has reached SizeMax. It matches ErrFull.
var ErrLimit = fmt.Errorf("storage limit is reached: %w", ErrFull)

// room is the space that is available to Put.
type room struct {
	free, total int64
	full        error // the error when there is too little: ErrFull or ErrLimit
}

// room returns the space that is available to Put. A store with a limit behaves as on a disk of that size. Writes
// that free space in the end, or that must not be lost, ignore the limit and ask only the file system.
func (s *Store) room() (room, error) {
	free, total, err := s.opts.space(s.segmentsDir())
	if err != nil {
		return room{}, fmt.Errorf("check free space: %w", err)
	}
	r := room{free, total, ErrFull}
	if s.opts.SizeMax <= 0 {
		return r, nil
	}
	taken, err := s.taken()
	if err != nil {
		return room{}, err
	}
	r.total = min(total, s.opts.SizeMax)
	if left := s.opts.SizeMax - taken; left < free {
		r.free, r.full = left, ErrLimit
	}
	return r, nil
}

// taken returns how many bytes the store takes on disk.
func (s *Store) taken() (int64, error) {
	index, err := volume.Taken(s.indexDir())
	if err != nil {
		return 0, fmt.Errorf("measure index: %w", err)
	}
	_, segments := s.segs.Total()
	if s.hasBallast() {
		segments += ballastSize
	}
	return segments + index, nil
}
