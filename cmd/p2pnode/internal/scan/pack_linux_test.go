package scan

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"testing"
)

// Files that say that they are empty, and are not, are read to their end.
func TestPackSizeUnknown(t *testing.T) {
	const name = "/proc/kallsyms" // some MB
	want, err := os.ReadFile(name)
	if err != nil || len(want) <= copySize {
		t.Skipf("%s has %d bytes, %v", name, len(want), err)
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	p := New(Options{})
	if err := p.PackSource(t.Context(), w, Source{Path: name}); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	r := tar.NewReader(&archive)
	if _, err := r.Next(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
		t.Errorf("packed %d of %d bytes, %v", len(got), len(want), err)
	}
}
