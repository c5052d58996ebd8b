package durability

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// Flip is one flipped bit in a file of a repo.
type Flip struct {
	Path   string // of the file, relative to the repo
	Offset int64  // bytes
	Bit    uint
}

func (f Flip) String() string { return fmt.Sprintf("%s, byte %d, bit %d", f.Path, f.Offset, f.Bit) }

// flipMargin is how many of the zeros at a file's end may be chosen: the header of a next entry.
const flipMargin = 32

// Flipper chooses bits in the files below a folder that does not change.
type Flipper struct {
	names []string
	sizes []int64 // bytes, without the zeros at the end, which are preallocated space
	total int64
}

// NewFlipper lists the files of a repo whose relative paths begin with prefix.
func NewFlipper(repo, prefix string) (*Flipper, error) {
	f := new(Flipper)
	err := fs.WalkDir(os.DirFS(repo), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || !strings.HasPrefix(name, prefix) {
			return err
		}
		data, err := os.ReadFile(filepath.Join(repo, name))
		if size := int64(min(len(data), len(bytes.TrimRight(data, "\x00"))+flipMargin)); size > 0 {
			f.names, f.sizes, f.total = append(f.names, name), append(f.sizes, size), f.total+size
		}
		return err
	})
	if err == nil && f.total == 0 {
		err = fmt.Errorf("choose a bit in %s: no bytes", repo)
	}
	return f, err
}

// Choose chooses a bit. Half of the time all bytes are equally likely, and otherwise all files, so that small files
// with metadata about large ones get their share.
func (f *Flipper) Choose(rnd *rand.Rand) Flip {
	i := rnd.IntN(len(f.names))
	if rnd.IntN(2) == 0 {
		at := rnd.Int64N(f.total)
		for i = 0; at >= f.sizes[i]; i++ {
			at -= f.sizes[i]
		}
	}
	return Flip{Path: f.names[i], Offset: rnd.Int64N(f.sizes[i]), Bit: uint(rnd.IntN(8))}
}

// Apply flips the bit in the repo.
func (f Flip) Apply(repo string) error {
	file, err := os.OpenFile(filepath.Join(repo, f.Path), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	b := make([]byte, 1)
	if _, err := file.ReadAt(b, f.Offset); err != nil {
		return err
	}
	_, err = file.WriteAt([]byte{b[0] ^ 1<<f.Bit}, f.Offset)
	return err
}
