package extract

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// attemptsMax bounds the substitutes tried for one name. Only a tree made for it needs a second.
const attemptsMax = 16

// Renamed is an entry that has another name on disk, because the file system refuses its own.
type Renamed struct {
	From string `json:"from"` // the path in the tree
	To   string `json:"to"`   // the path on disk, from the target
}

// volume knows which names a folder refuses. The folder is probed, since its system does not say:
// Linux mounts exFAT, and reports a colon there as a missing file.
type volume struct {
	root    *os.Root
	probe   func(root *os.Root, sample string) bool // see refusesSample
	refused map[string]bool                         // by sample, of which there are two
}

// refuses reports whether name cannot be used in the folder. A volume that refuses the characters of
// Windows gets all of its rules, even if the driver is more lenient: such a stick is read on Windows next.
func (v *volume) refuses(name string) bool {
	if windowsRefuses(name) && v.refusesLike(windowsReserved) || !utf8.ValidString(name) && v.refusesLike("\xff") {
		return true
	}
	if len(name) <= nameSizeSafe {
		return false
	}
	_, err := v.root.Lstat(name)
	return err != nil && !errors.Is(err, fs.ErrNotExist)
}

func (v *volume) refusesLike(sample string) bool {
	if v.refused == nil {
		v.refused = make(map[string]bool)
	}
	if _, known := v.refused[sample]; !known {
		v.refused[sample] = v.probe(v.root, sample)
	}
	return v.refused[sample]
}

// refusesSample reports whether root takes a new file, but none with sample in its name.
func refusesSample(root *os.Root, sample string) bool {
	takes := func(sample string) bool {
		name := outfile.TempPrefix + sample + rand.Text()
		f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return false
		}
		f.Close()
		_ = root.Remove(name) // an empty file is harmless
		return true
	}
	return runtime.GOOS == "windows" || !takes(sample) && takes("")
}

// Fit returns the name under which the folder dir can hold name, which CheckName has accepted.
func Fit(dir, name string) string { return fit(dir, name, refusesSample) }

func fit(dir, name string, probe func(*os.Root, string) bool) string {
	v := volume{probe: probe}
	var err error
	if v.root, err = os.OpenRoot(dir); err == nil {
		defer v.root.Close()
	}
	if err == nil && v.refuses(name) || err != nil && windowsRefuses(name) {
		return Substitute(name, 0)
	}
	return name
}

// explainTarget adds the cause to an error about a target that its folder refuses. A name that the user
// has chosen is never changed.
func explainTarget(out string, err error) error {
	if !errors.As(err, new(*fs.PathError)) && !errors.As(err, new(*os.LinkError)) {
		return err
	}
	dir, name := filepath.Dir(filepath.Clean(out)), filepath.Base(out)
	if _, missing := os.Lstat(out); missing == nil {
		return err
	}
	if _, missing := os.Stat(dir); missing != nil || Fit(dir, name) == name {
		return err
	}
	return fmt.Errorf("write %s: the file system does not allow that name; choose another: %w", out, err)
}

// nameOnDisk reserves a name in the current folder for the entry at treePath, which is called name.
// It returns "" if the entry must be left out; see taken.
func (x *extraction) nameOnDisk(treePath, name string) (string, error) {
	top := &x.folders[len(x.folders)-1]
	if top.renamed[name] {
		return "", &NameError{Path: treePath, What: "duplicate entry name"}
	}
	if !top.volume.refuses(name) && !top.substitutes[anySpelling().key(name)] {
		taken, err := x.taken(treePath, name)
		if taken || err != nil {
			return "", err
		}
		return name, nil
	}
	for attempt := range attemptsMax {
		other := Substitute(name, attempt)
		key := anySpelling().key(other)
		if top.substitutes[key] || top.holds(other) {
			continue
		}
		if top.renamed == nil {
			top.renamed, top.substitutes = make(map[string]bool), make(map[string]bool)
		}
		top.renamed[name], top.substitutes[key] = true, true
		x.done.Renamed = append(x.done.Renamed, Renamed{From: treePath, To: path.Join(top.onDisk, other)})
		return other, nil
	}
	return "", &NameError{Path: treePath, What: "the file system rejects the name, and other entries use all its substitutes"}
}
