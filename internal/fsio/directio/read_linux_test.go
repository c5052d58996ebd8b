package directio_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/directio"
)

// Reads of the end of a huge, sparse file return what ordinary reads do, also of bytes that are not yet on the disk.
func TestReadAtOfHugeFile(t *testing.T) {
	const hole, dataSize = 4 << 40, 8<<20 + 123
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if !directio.Bypasses(1<<20, hole) || directio.Bypasses(1<<20, 16<<20) || directio.Bypasses(4096, hole) {
		t.Error("only large reads of huge files should bypass the cache")
	}
	source := rand.NewChaCha8([32]byte{1})
	rng, data := rand.New(source), make([]byte, dataSize)
	var r directio.Reader
	for i := range 100 {
		if i%25 == 0 {
			source.Read(data)
			if _, err := f.WriteAt(data, hole); err != nil {
				t.Fatal(err)
			}
		}
		off, size, shift := rng.IntN(dataSize), 1<<20+rng.IntN(1<<20), rng.IntN(2)
		if rng.IntN(2) == 0 {
			off, size = off&^4095, size&^4095
		}
		p, want := make([]byte, shift+size)[shift:], data[off:min(off+size, dataSize)]
		n, err := r.ReadAt(f, hole+dataSize, p, hole+int64(off))
		if !bytes.Equal(p[:n], want) || (err == io.EOF) != (len(want) < size) || err != nil && err != io.EOF {
			t.Fatalf("%d bytes at %d: got %d, want %d others: %v", size, off, n, len(want), err)
		}
	}
}
