package transfertest

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	disk "github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// History is the model of a destination and its user. Every content but the empty one is unique.
type History struct {
	*testing.T
	*rand.Rand
	Dir, Out  string
	FillsDisk bool              // Dir is on a small volume, which a full disk really fills
	Tree      map[string][]byte // the version that is downloaded
	Homes     map[string]string // the path of each content
	Precious  map[string]bool   // contents that must not be lost
	Touched   map[string]bool   // paths that the user has changed
	Odds      int               // of an event at each moment; 0 is never
	Hindered  bool              // the attempt has a reason to fail
}

// NewHistory returns the model of the destination out, which is alone in its folder.
func NewHistory(t *testing.T, source rand.Source, out string, fillsDisk bool) *History {
	return &History{T: t, Rand: rand.New(source), Dir: filepath.Dir(out), Out: out, FillsDisk: fillsDisk,
		Homes: map[string]string{}, Precious: map[string]bool{}, Touched: map[string]bool{}}
}

// ErrKilled is the value with which Moment panics to end a download at once.
var ErrKilled = errors.New("killed")

// CloseOrphans closes the files that ErrKilled has left open, as a real kill does. Only Windows minds them.
func CloseOrphans() {
	if runtime.GOOS == "windows" {
		runtime.GC()
	}
}

// AnyPath returns one of a few dozen paths.
func (h *History) AnyPath() (at string) {
	for range 1 + h.IntN(3) {
		at = path.Join(at, string(rune('a'+h.IntN(4))))
	}
	return at
}

// Content returns new bytes for a path, often of the size of the earlier ones.
func (h *History) Content(at string, earlier []byte) []byte {
	data := slices.Clone(earlier)
	if len(data) == 0 || h.IntN(2) == 0 {
		data = slices.Concat(Noise(byte(h.Uint32()), 20+h.IntN(2)*h.IntN(5*Chunk)), make([]byte, h.IntN(8)/7*10*Chunk))
	}
	copy(data[h.IntN(len(data)-16):], fmt.Sprintf("%016x", h.Uint64()))
	h.Homes[string(data)] = at
	return data
}

// Next returns another version of a tree, in which files may have become folders and the reverse.
func (h *History) Next(tree map[string][]byte) map[string][]byte {
	next := make(map[string][]byte)
	for _, at := range slices.Sorted(maps.Keys(tree)) {
		next[at] = tree[at]
		if h.IntN(2) == 0 {
			next[at] = h.Content(at, tree[at])
		}
	}
	for range 1 + h.IntN(6) {
		at := h.AnyPath()
		maps.DeleteFunc(next, func(p string, _ []byte) bool { return strings.HasPrefix(p, at+"/") || strings.HasPrefix(at, p+"/") })
		next[at] = h.Content(at, nil)
		if h.IntN(8) == 0 {
			next[at] = nil
		}
	}
	return next
}

// Moment may have an event happen.
func (h *History) Moment() error {
	if h.Odds == 0 || h.IntN(h.Odds) > 2 {
		return nil
	}
	at := h.AnyPath()
	if h.IntN(4) > 0 {
		at = slices.Sorted(maps.Keys(h.Tree))[h.IntN(len(h.Tree))]
	}
	event := []string{"kill", "kill", "full", "chmod", "remove", "write", "write", "write", "rename", "rename"}[h.IntN(10)]
	h.Log(event, at)
	switch name := filepath.Join(h.Out, at); event {
	case "kill":
		h.Hindered = true
		panic(ErrKilled)
	case "full":
		h.Hindered = true
		if !h.FillsDisk {
			return disk.ErrFull
		}
		if f, err := os.OpenFile(filepath.Join(h.Dir, "filler"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil {
			defer f.Close()
			for size := 1 << 20; size >= 512; {
				if _, err := f.Write(make([]byte, size)); err != nil {
					size /= 2
				}
			}
		}
		h.Odds = 0 // the user cannot save either
	case "chmod":
		h.Touched[at] = os.Chmod(name, 0o750) == nil || h.Touched[at]
	case "remove":
		h.Remove(at)
	default:
		h.Save(at, event == "rename")
	}
	return nil
}

// Remove deletes a file as its user.
func (h *History) Remove(at string) {
	if data, err := os.ReadFile(filepath.Join(h.Out, at)); err == nil {
		must.Do(os.Remove(filepath.Join(h.Out, at)))
		h.Precious[string(data)], h.Touched[at] = false, true
	}
}

// Save writes a file as an editor does: into it, or by a rename.
func (h *History) Save(at string, byRename bool) {
	name := filepath.Join(h.Out, at)
	earlier, err := os.ReadFile(name)
	if (err != nil && !errors.Is(err, fs.ErrNotExist)) || os.MkdirAll(filepath.Dir(name), 0o777) != nil {
		return
	}
	data, temp := h.Content(at, earlier), name
	if byRename {
		temp += "~"
	}
	must.Do(os.WriteFile(temp, data, 0o644))
	if byRename {
		err := os.Rename(temp, name)
		if err != nil && runtime.GOOS == "windows" { // the download has the file open, and the editor reports that
			must.Do(os.Remove(temp))
			return
		}
		must.Do(err)
	}
	h.Precious[string(earlier)], h.Precious[string(data)] = false, true
	for ; at != "."; at = path.Dir(at) {
		h.Touched[at] = true
	}
}
