package infile

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A file that is too large for the page cache takes another path, with the same promises.
func TestHugeFile(t *testing.T) {
	const hole = 4 << 40
	data := random(1, 3<<20+5)
	f, err := os.Create(filepath.Join(t.TempDir(), "sparse"))
	must.Succeed(t, err)
	defer f.Close()
	_, err = f.WriteAt(data, hole)
	must.Succeed(t, err)
	read := func(r io.Reader) ([]byte, error) {
		var got bytes.Buffer
		_, err := io.CopyBuffer(struct{ io.Writer }{&got}, r, make([]byte, 1<<20))
		return got.Bytes(), err
	}
	if got, err := read(open(t, f.Name(), hole)); err != nil || !bytes.Equal(got, data) {
		t.Errorf("read %d bytes, want %d others: %v", len(got), len(data), err)
	}
	r := open(t, f.Name(), hole)
	must.Succeed(t, f.Truncate(hole+3<<19))
	if _, err := read(r); !errors.Is(err, ErrChanged) {
		t.Errorf("a file that shrank: %v", err)
	}
}
