package naming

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
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// A Volume is a file system's rules for names. Each is probed when it first matters, since the system does not say:
// Linux mounts exFAT, and reports a colon there as a missing file.
type Volume struct {
	LikeWindows, OnlyUTF8 func() bool // it refuses names
	NoCase, NoAccents     func() bool // it equates "A" with "a"; "é" in one rune with "é" in two
	NoMarks               func() bool // it ignores direction marks, as HFS+ does
	NoLinks               func() bool
	TooLong               func(name string) bool
}

// VolumeAt returns the volume that dir is on, or would be made on.
func VolumeAt(dir string) *Volume {
	// finds makes a file with sample in its name, and looks for it with another spelling.
	finds := func(sample, other string) bool {
		stem, end := filepath.Join(outdir.Nearest(dir), outfile.TempPrefix), rand.Text()
		defer outfile.Remove(stem + sample + end)
		made := os.WriteFile(stem+sample+end, nil, 0o600)
		_, err := os.Lstat(stem + other + end)
		return made == nil && err == nil
	}
	// refuses also tries a plain name, so that a folder that takes no files does not seem to refuse the sample.
	refuses := func(sample string) func() bool {
		return sync.OnceValue(func() bool { return runtime.GOOS == "windows" || (!finds(sample, sample) && finds("", "")) })
	}

	return &Volume{LikeWindows: refuses(windowsReserved), OnlyUTF8: refuses("\xff"),
		NoCase:    sync.OnceValue(func() bool { return finds("a", "A") }),
		NoAccents: sync.OnceValue(func() bool { return finds("\u00e9", "e\u0301") }),
		NoMarks:   sync.OnceValue(func() bool { return finds("a\u200e", "a") }),
		NoLinks: sync.OnceValue(func() bool {
			name := filepath.Join(outdir.Nearest(dir), outfile.TempPrefix+rand.Text())
			defer outfile.Remove(name)
			made := os.Symlink("target", name)
			_, err := os.Lstat(name)
			return outfile.Unsupported(made) || (made == nil && err != nil)
		}),
		TooLong: func(name string) bool {
			_, err := os.Lstat(filepath.Join(outdir.Nearest(dir), name))
			return err != nil && !errors.Is(err, fs.ErrNotExist)
		},
	}
}

// Fit returns the name under which the folder dir can hold name, which Check has accepted, or holds
// its look-alike.
func Fit(dir, name string) string { return SpelledIn(dir, VolumeAt(dir).Fit(name)) }

// IsPortable reports whether every volume takes a name.
func IsPortable(name string) bool {
	return len(name) <= SizeSafe && utf8.ValidString(name) && !WindowsRefuses(name)
}

// Fit returns name, or its substitute. A volume that refuses the characters of Windows gets all of its rules, even if
// the driver is more lenient: such a stick is read on Windows next.
func (v *Volume) Fit(name string) string {
	if (WindowsRefuses(name) && v.LikeWindows()) ||
		(!utf8.ValidString(name) && v.OnlyUTF8()) ||
		(len(name) > SizeSafe && v.TooLong(name)) {
		return Substitute(name, 0)
	}
	return name
}

// IgnoresCase reports whether the folder dir, which may be yet to be made, ignores letter case.
func IgnoresCase(dir string) bool { return VolumeAt(dir).NoCase() }

// Key is the same for names that the volume cannot tell apart. Such names also have the same filename.Fold.
func (v *Volume) Key(name string) string {
	if v.NoMarks() {
		name = filename.Key(name)
	}
	if v.NoAccents() {
		name = norm.NFD.String(name)
	}
	if v.NoCase() {
		name = strings.ToLower(strings.ToUpper(name))
	}
	return name
}
