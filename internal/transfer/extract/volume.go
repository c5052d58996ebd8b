package extract

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// volume is a file system's rules for names. Each is probed when it first matters, since the system does not say:
// Linux mounts exFAT, and reports a colon there as a missing file.
type volume struct {
	likeWindows, onlyUTF8 func() bool // it refuses names
	noCase, noAccents     func() bool // it equates "A" with "a"; "é" in one rune with "é" in two
	noMarks               func() bool // it ignores direction marks, as HFS+ does
	noLinks               func() bool
	tooLong               func(name string) bool
}

// volumeAt returns the volume that dir is on, or would be made on.
func volumeAt(dir string) *volume {
	// finds makes a file with sample in its name, and looks for it with another spelling.
	finds := func(sample, other string) bool {
		stem, end := filepath.Join(nearest(dir), outfile.TempPrefix), rand.Text()
		defer outfile.Remove(stem + sample + end)
		made := os.WriteFile(stem+sample+end, nil, 0o600)
		_, err := os.Lstat(stem + other + end)
		return made == nil && err == nil
	}
	// refuses also tries a plain name, so that a folder that takes no files does not seem to refuse the sample.
	refuses := func(sample string) func() bool {
		return sync.OnceValue(func() bool { return runtime.GOOS == "windows" || (!finds(sample, sample) && finds("", "")) })
	}

	return &volume{likeWindows: refuses(windowsReserved), onlyUTF8: refuses("\xff"),
		noCase:    sync.OnceValue(func() bool { return finds("a", "A") }),
		noAccents: sync.OnceValue(func() bool { return finds("\u00e9", "e\u0301") }),
		noMarks:   sync.OnceValue(func() bool { return finds("a\u200e", "a") }),
		noLinks: sync.OnceValue(func() bool {
			name := filepath.Join(nearest(dir), outfile.TempPrefix+rand.Text())
			defer outfile.Remove(name)
			made := os.Symlink("target", name)
			_, err := os.Lstat(name)
			return outfile.Unsupported(made) || (made == nil && err != nil)
		}),
		tooLong: func(name string) bool {
			_, err := os.Lstat(filepath.Join(nearest(dir), name))
			return err != nil && !errors.Is(err, fs.ErrNotExist)
		},
	}
}

// Fit returns the name under which the folder dir can hold name, which CheckName has accepted, or holds
// its look-alike.
func Fit(dir, name string) string { return spelledIn(dir, volumeAt(dir).fit(name)) }

// isPortable reports whether every volume takes a name.
func isPortable(name string) bool {
	return len(name) <= nameSizeSafe && utf8.ValidString(name) && !windowsRefuses(name)
}

// fit returns name, or its substitute. A volume that refuses the characters of Windows gets all of its rules, even if
// the driver is more lenient: such a stick is read on Windows next.
func (v *volume) fit(name string) string {
	if (windowsRefuses(name) && v.likeWindows()) ||
		(!utf8.ValidString(name) && v.onlyUTF8()) ||
		(len(name) > nameSizeSafe && v.tooLong(name)) {
		return Substitute(name, 0)
	}
	return name
}

// IgnoresCase reports whether the folder dir, which may be yet to be made, ignores letter case.
func IgnoresCase(dir string) bool { return volumeAt(dir).noCase() }

// key is the same for names that the volume cannot tell apart. Such names also have the same filename.Fold.
func (v *volume) key(name string) string {
	if v.noMarks() {
		name = filename.Key(name)
	}
	if v.noAccents() {
		name = norm.NFD.String(name)
	}
	if v.noCase() {
		name = strings.ToLower(strings.ToUpper(name))
	}
	return name
}
