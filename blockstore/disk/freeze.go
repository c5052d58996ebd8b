package disk

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

// ErrFrozen means that compaction is refused while the store is being copied.
var ErrFrozen = errors.New("a backup is running")

// Segment describes a segment file at one moment. The file may later grow or be removed.
type Segment struct {
	Path     string
	Size     int64 // bytes that hold whole sections
	Modified time.Time
}

// freeze is a running Freeze.
type freeze struct {
	began  time.Time
	thawed chan struct{} // closed at its end
}

// Freeze calls f while no segment shrinks, so that f can copy them. Reads, writes and deletes continue. Compaction
// fails with ErrFrozen, so no space is freed on a full disk.
func (s *Store) Freeze(ctx context.Context, f func() error) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.leave()
	this := &freeze{began: time.Now(), thawed: make(chan struct{})}
	defer close(this.thawed)
	if !s.frozen.CompareAndSwap(nil, this) {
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
	if f := s.frozen.Load(); f != nil {
		return f.thawed
	}
	return nil
}

// FrozenSince returns when the running Freeze began, and whether one is running.
func (s *Store) FrozenSince() (time.Time, bool) {
	if f := s.frozen.Load(); f != nil {
		return f.began, true
	}
	return time.Time{}, false
}

// Segments lists the segments, newest first. Compaction appends to the newest, so a copy made in this order misses no
// earlier block. A file that another program deleted or truncated is omitted, or listed with its current size.
func (s *Store) Segments() ([]Segment, error) {
	var list []Segment
	for _, n := range slices.Backward(s.segs.Numbers()) {
		at := Segment{Path: s.segs.Path(n)}
		var ok bool
		at.Size, ok = s.segs.Size(n)
		if !ok {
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
