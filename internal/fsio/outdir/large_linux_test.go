package outdir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// Files above 4 GiB can be written, resumed and compared. Only a 32-bit build can fail here.
func TestLargeFile(t *testing.T) {
	const offset = 1 << 32
	dir := t.TempDir()
	out := must.Get(outfile.Create(filepath.Join(dir, "film"), outfile.Options{}))
	defer out.Close()
	must.Get(out.WriteAt([]byte("x"), offset))
	if err := out.Commit(); err != nil {
		t.Fatal(err)
	}
	var c Cursor
	if err := c.Start(dir); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p := must.Get(c.Seek("film"))
	for _, f := range []*os.File{must.Get(p.OpenRead()), must.Get(OpenOwn(p, 0))} {
		var b [1]byte
		if _, err := f.ReadAt(b[:], offset); err != nil || b[0] != 'x' {
			t.Errorf("read %q: %v", b, err)
		}
		f.Close()
	}
}
