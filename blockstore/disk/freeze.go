package disk

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

// ErrFrozen means that nothing can be compacted while a copy of the store is being made.
var ErrFrozen = errors.New("a backup is running")

// Segment is a file of the store as it is at a moment. Later it has more at its end, or is gone.
type Segment struct {
	Path     string
	Size     int64 // bytes that hold whole sections
	Modified time.Time
}

// Freeze calls f while no bytes are taken away, so that the segments can be copied. Blocks are read, written
// and deleted meanwhile; only compaction is refused, with ErrFrozen, and so no room is made on a full disk.
func (s *Store) Freeze(ctx context.Context, f func() error) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.leave()
	thawed := make(chan struct{})
	defer close(thawed)
	if !s.frozen.CompareAndSwap(nil, &thawed) {
		return ErrFrozen
	}
	defer s.frozen.Store(nil)
	s.awaitCompaction()
	return f()
}

func (s *Store) awaitCompaction() {
	s.compacting.Lock()
	defer s.compacting.Unlock()
}

// Frozen returns a channel that is closed when the running Freeze ends, or nil if none is running.
func (s *Store) Frozen() <-chan struct{} {
	if thawed := s.frozen.Load(); thawed != nil {
		return *thawed
	}
	return nil
}

// Segments returns those that there are, the last one first. Compaction copies to the last one: so whoever
// copies in this order always has all that was here before. A file that was deleted or truncated behind the
// store's back is left out, or listed with its present size.
func (s *Store) Segments() ([]Segment, error) {
	var list []Segment
	for _, n := range slices.Backward(s.segs.Numbers()) {
		at := Segment{Path: s.segs.Path(n)}
		var ok bool
		if at.Size, ok = s.segs.Size(n); !ok {
			continue
		}
		info, err := os.Stat(at.Path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		at.Size, at.Modified = min(at.Size, info.Size()), info.ModTime()
		list = append(list, at)
	}
	return list, nil
}
