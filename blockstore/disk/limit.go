package disk

import (
	"fmt"

	"github.com/p2pnode/p2pnode/blockstore/disk/volume"
)

// ErrLimit means that the store has reached SizeMax. It matches ErrFull.
var ErrLimit = fmt.Errorf("storage limit is reached: %w", ErrFull)

// room is what a Put may write.
type room struct {
	free, total int64
	full        error // what it means when there is too little: ErrFull or ErrLimit
}

// room returns what Put has room for. A store with a limit behaves as on a disk of that size. But what frees space in
// the end, or may not be lost, asks the file system alone.
func (s *Store) room() (room, error) {
	free, total, err := s.opts.space(s.dir)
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
