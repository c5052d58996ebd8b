package segment_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
)

// badSector is a file of ones whose second 4 KiB cannot be read.
type badSector struct{}

func (badSector) ReadAt(p []byte, off int64) (int, error) {
	if off < 8192 && off+int64(len(p)) > 4096 {
		return 0, errors.New("input/output error")
	}
	return copy(p, bytes.Repeat([]byte{1}, len(p))), nil
}

func TestLenientReadsAroundBadSector(t *testing.T) {
	l, got := segment.Lenient{File: badSector{}}, bytes.Repeat([]byte{2}, 10000)
	want := slices.Concat(bytes.Repeat([]byte{1}, 3996), make([]byte, 4096), bytes.Repeat([]byte{1}, 1908))
	if n, err := l.ReadAt(got, 100); n != len(got) || err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes, or wrong ones: %v", n, err)
	}
	if !slices.Equal(l.Failed, []segment.Span{{From: 4096, To: 8192}}) {
		t.Errorf("failed: %v", l.Failed)
	}
}
