package inbox

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
)

const (
	// depthMax bounds the folders above a file, and so those that one upload can create.
	depthMax = 32
	// numbersMax bounds the number of a name. Some phones call every photo image.jpg.
	numbersMax = 1 << 20
	// attemptsMax bounds how often another program may take a free name first.
	attemptsMax = 100
)

// An Arrival is a complete file in the stage of an inbox.
type Arrival struct {
	Part     string    // its name there
	Path     string    // as its sender names it
	Sender   string    // the folders of different senders are not merged
	Modified time.Time // zero: now
}

// CheckArrival returns a NameError unless an inbox takes a path. It is stricter than a download, whose sender cannot be
// asked for another name.
func CheckArrival(at string) error {
	if strings.Count(at, "/") > depthMax {
		return &extract.NameError{Path: at, What: fmt.Sprintf("name is below more than %d folders", depthMax)}
	}

	for _, name := range arrivalNames(at) {
		switch err := naming.Check(name); {
		case err != nil:
			return &extract.NameError{Path: at, What: err.Error()}
		case !utf8.ValidString(name), strings.ContainsFunc(name, unicode.IsControl), filename.HasOverride(name), strings.Contains(name, `\`):
			return &extract.NameError{Path: at, What: "name contains a control character, a backslash or invalid UTF-8"}
		case naming.IsDevice(name):
			return &extract.NameError{Path: at, What: "name is that of a device on Windows"}
		}
	}
	return nil
}

// arrivalNames splits a path. It drops the direction marks, which the sender cannot see and the user could not type.
func arrivalNames(at string) []string { return strings.Split(filename.Unmarked(at), "/") }

// Deliver moves a file out of the stage, and returns its path below the folder. The file is then durable at that path,
// and not executable. The error matches fs.ErrNotExist if the user has just moved or emptied the folder.
func (in *Inbox) Deliver(a Arrival) (string, error) {
	if err := CheckArrival(a.Path); err != nil {
		return "", err
	}

	in.mu.Lock()
	defer in.mu.Unlock()
	defer in.leave()
	if err := in.enter(); err != nil {
		return "", err
	}

	part := in.stage.Top().At(a.Part + PartSuffix)
	r, err := newReceipt(a, part)
	if err != nil {
		return "", err
	}
	to, err := in.makeParents(a)
	if err != nil {
		return "", err
	}
	if err := in.prepare(part, to, a.Modified); err != nil {
		return "", err
	}

	// The receipt comes first. It counts only while its file exists, so a crash neither loses nor doubles the file.
	err = createNumbered(to, func(p outdir.Place) error {
		r.Path = p.Prefix + p.Name
		if err := in.receipts.add(r); err != nil {
			return err
		}
		return outdir.RenameNew(part, p)
	})
	if err != nil {
		return "", err
	}
	if dir := filepath.Join(in.dir, to.Prefix); !to.IsAt(dir) {
		return "", &fs.PathError{Op: "save", Path: dir, Err: fs.ErrNotExist}
	}
	return r.Path, nil
}

// prepare gives a part its time and the protection of a new file at a place, and syncs it.
func (in *Inbox) prepare(part, to outdir.Place, modified time.Time) error {
	f, err := outdir.OpenOwn(part, 0)
	if err != nil {
		return err
	}
	defer f.Close() // Sync reports any failure to write

	protection := outfile.Inherited(to.Abs, to.Info, part.Info, in.umask)
	protection.Mode &= 0o666
	if _, err := protection.Apply(f); err != nil {
		return err
	}
	if !modified.IsZero() {
		if err := part.SetTime(modified.Unix(), int64(modified.Nanosecond())); err != nil {
			return err
		}
	}
	return outfile.Sync(f)
}

// makeParents makes the folders above an arrival, and returns its place in the last of them.
func (in *Inbox) makeParents(a Arrival) (_ outdir.Place, err error) {
	names := arrivalNames(a.Path)
	if names[0][0] == '.' { // it would be hidden, and a shell or Git may obey it
		names[0] = "_" + names[0]
	}

	volume := naming.VolumeAt(in.stage.Top().Abs) // its probes stay out of the user's sight
	p := in.target.Top().At(volume.Fit(names[0]))
	if len(names) > 1 {
		if p.Name, err = in.ownFolder(p, a); err != nil {
			return p, err
		}
	}

	for _, name := range names[1:] {
		if err := makeFolder(p); err != nil && !errors.Is(err, fs.ErrExist) {
			return p, err
		}
		if err := outfile.SyncFolder(p.File); err != nil {
			return p, err
		}
		if info, err := p.Attrs(); err == nil && !info.IsDir() {
			return p, &extract.NameError{Path: a.Path, What: "name of its folder belongs to a file"}
		}
		if p, err = in.target.Seek(p.Prefix + p.Name + "/" + volume.Fit(name)); err != nil {
			return p, err
		}
	}
	return p, nil
}

// ownFolder returns the name on disk of an arrival's top folder, and makes that folder if needed. p is the place that
// the arrival asks for.
//
// The user may have removed the sender's earlier folder, and its name may be another's by now. It is still the sender's
// if it has one of the sender's files, or no file at all.
func (in *Inbox) ownFolder(p outdir.Place, a Arrival) (name string, err error) {
	if earlier := in.receipts.byFolder[a.folderKey()]; len(earlier) > 0 {
		name = earlier[0].top()
		for _, r := range slices.Backward(earlier) {
			if in.holds(r) {
				return name, nil
			}
		}
		if isBare(p.At(name)) {
			return name, nil
		}
	}

	err = createNumbered(p, func(free outdir.Place) error {
		name = free.Name
		return makeFolder(free)
	})
	return name, err
}

// isBare reports whether a place has a folder with nothing but folders below it.
func isBare(p outdir.Place) bool {
	if info, err := p.Attrs(); err != nil || !info.IsDir() {
		return false
	}
	err := fs.WalkDir(p.FS(), p.Name, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			return fs.ErrExist
		}
		return err
	})
	return err == nil
}

func makeFolder(p outdir.Place) error { return p.Mkdir(p.Name, fs.ModePerm) }

// createNumbered creates "a.jpg", or else "a (2).jpg" and so on, and syncs the folder.
func createNumbered(p outdir.Place, create func(outdir.Place) error) (err error) {
	for range attemptsMax {
		err = create(firstFree(p))
		if !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	if err != nil {
		return err
	}
	return outfile.SyncFolder(p.File)
}

// firstFree returns a place, or else a free numbered one that follows a taken one. It doubles the number and then
// bisects, so that a thousand files of one name do not cost a million looks.
func firstFree(p outdir.Place) outdir.Place {
	isFree := func(number int) bool { return !isTaken(numbered(p, number)) }

	free := 1
	for free < numbersMax && !isFree(free) {
		free *= 2
	}
	first := free/2 + 1
	return numbered(p, first+sort.Search(free-first, func(i int) bool { return isFree(first + i) }))
}

// isTaken also looks for the other Unicode form of a name, since two files must not seem to have the same.
func isTaken(p outdir.Place) bool {
	return slices.ContainsFunc(naming.Forms(p.Name), func(name string) bool {
		_, err := p.Lstat(name)
		return err == nil
	})
}

// numbered returns the place itself for number 1.
func numbered(p outdir.Place, number int) outdir.Place {
	if number > 1 {
		stem, ext := filename.Split(p.Name)
		p.Name = naming.JoinTagged(stem, fmt.Sprintf(" (%d)", number), ext)
	}
	return p
}
