package repodir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// A Fence keeps earlier releases out of a repo while its version file lets them in. Their commands read that file even
// before they call a daemon, so it says 1 while a daemon serves the repo, and after that daemon was killed. The fence is
// a pair of notes in blocks/VERSION, with which they cannot open the blocks:
//
//	p2pnode blocks 1; needs release 0.4.0, repo format 2
//
// Builds of format 2 accept a note after a comma, and take its number for the repo's format. So the note of format 3
// comes first, and is worded for their error message, which quotes it.
type Fence struct {
	Store   string // the block store's own format
	Format3 bool   // the state is in Pebble
	Content int    // the format that the roots and blocks need; 0 stands for 1
}

const (
	format3Note   = "; needs release 0.4.0"
	contentPrefix = ", repo format "
)

func fencePath(dir string) string { return filepath.Join(dir, "blocks", "VERSION") }

// ReadFence reads blocks/VERSION.
func ReadFence(dir string) (Fence, error) {
	text, err := os.ReadFile(fencePath(dir))
	rest, number, _ := strings.Cut(strings.TrimSpace(string(text)), contentPrefix)
	var f Fence
	f.Store, f.Format3 = strings.CutSuffix(rest, format3Note)
	f.Content, _ = strconv.Atoi(number)
	return f, err
}

// Format returns the repo's format according to the fence.
func (f Fence) Format() int {
	if f.Format3 {
		return max(f.Content, 3)
	}
	return max(f.Content, 1)
}

// Encode returns the content of blocks/VERSION.
func (f Fence) Encode() []byte {
	text := f.Store
	if f.Format3 {
		text += format3Note
	}
	if f.Content > 0 {
		text += contentPrefix + strconv.Itoa(f.Content)
	}
	return fmt.Appendln(nil, text)
}

// RequireFormat2 keeps builds of format 1 out of the repo in dir and its backups. It replaces one file atomically.
func RequireFormat2(dir string) error {
	return require(dir, 2, func(f *Fence) { f.Content = max(f.Content, 2) })
}

// RequireFormat3 keeps builds of earlier formats out of the repo in dir. It replaces one file atomically.
func RequireFormat3(dir string) error {
	return require(dir, 3, func(f *Fence) { f.Format3 = true })
}

// require raises the fence to a format. A repo without a fence gets a higher version file instead.
func require(dir string, format int, raise func(*Fence)) error {
	before, err := ReadFence(dir)
	if errors.Is(err, fs.ErrNotExist) { // the blocks are kept elsewhere
		return raiseVersion(dir, format)
	}
	after := before
	raise(&after)
	if err != nil || after == before {
		return err
	}
	return outfile.Write(fencePath(dir), after.Encode(), outfile.Options{NewMode: 0o600})
}

func raiseVersion(dir string, format int) error {
	if v, err := ReadVersion(dir); err != nil || v >= format {
		return err
	}
	return WriteVersion(dir, format)
}

// AdmitOldCommands lets commands of earlier releases call the daemon that owns the repo in dir, until it closes
// the repo. It does nothing without a fence, and on a disk that takes no writes.
func AdmitOldCommands(dir string) {
	fence, _ := ReadFence(dir)
	version, _ := ReadVersion(dir)
	if version > 1 && fence.Format() >= version {
		_ = WriteVersion(dir, 1) // otherwise those commands report a newer repo, which is true
	}
}

// DismissOldCommands undoes AdmitOldCommands.
func DismissOldCommands(dir string) {
	fence, _ := ReadFence(dir)
	_ = raiseVersion(dir, fence.Format()) // otherwise the fence refuses them, in less clear words
}
