package extract

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// A mirror overwrites nothing. It moves a file out of the user's reach, and only then looks at it: its own goes to
// trash/DAY/PATH, and any other to kept/TIME/PATH. A file in the trash has its day as its time, which reveals a later
// write by a program that still has it open.

// The shelves, in the state folder.
const (
	KeptName  = "kept"
	trashName = "trash"
)

// supplant is move for a mirror. Where the system can exchange two files, the name exists at every moment.
func (w *writer) supplant(s *step, from, to place) error {
	if err := renameNew(from, to); !errors.Is(err, fs.ErrExist) {
		return err
	}
	if swapped, err := w.swapBySlot(s, from, to); swapped || err != nil {
		return err
	}
	if err := w.vacate(s.at, to); err != nil {
		return err
	}
	return renameNew(from, to)
}

// vacate moves the file at p to a shelf. No rename reaches the shelves from another mount. There the mirror's own file
// is deleted, and any other is renamed within its folder.
func (u *update) vacate(at string, p place) error {
	switch err := rename(p, place{u.stage.top(), slotOf(at)}); {
	case err == nil:
		return cmp.Or(u.o.fault(), u.clearSlot(at, p))
	case !errno.Is(err, errno.OtherMount):
		return err
	case u.owns(at, p):
		return p.Remove(p.name)
	}
	return u.moveBeside(p, p, oldTag, &u.done.Moved)
}

// owns reports whether the file at p has bytes that the mirror has written to a path. It trusts no times.
func (u *update) owns(at string, p place) bool {
	info, err := p.lstat()
	if err != nil {
		return false
	}
	sum, e := checksum(p, info, u.buf), u.o.revision.index.Entries[at]
	indexed := e != nil && e.Version.Sum == sum
	return sum != 0 && (indexed || slices.ContainsFunc(u.stage.versions[at], func(v version) bool { return v.Sum == sum }))
}

// shelveSlot moves the former file of a path from the stage to its shelf.
func (u *update) shelveSlot(at string, slot place, info fs.FileInfo) error {
	m := u.o.revision.Mirror
	if !u.owns(at, slot) {
		return m.keep(slot, at, &u.done)
	}

	// The trash holds only the latest former version of a path.
	for _, day := range namesIn(m.State(trashName), 0) {
		m.destroy(day, at, &u.done)
	}

	today := time.Now().UTC().Format(time.DateOnly)
	if info.Mode().IsRegular() {
		_ = slot.Chtimes(slot.name, dayOf(today), dayOf(today)) // else it ends among the kept files
	}
	m.trashSize += trashedSize(info)
	_, err := m.put(slot, path.Join(trashName, today), at)
	return err
}

// keep moves a file of the user's to the shelf that is never emptied.
func (m *Mirror) keep(from place, at string, notes *Result) error {
	to, err := m.put(from, path.Join(KeptName, time.Now().UTC().Format("2006-01-02T150405")), at)
	if err != nil {
		return err
	}
	notes.Moved = append(notes.Moved, Renamed{From: at, To: m.shown(to)})

	// This may be the user's only copy, so sync every folder on the way to it.
	for to != "." && err == nil {
		to = path.Dir(to)
		var dir *os.File
		if dir, err = os.Open(m.State(to)); err == nil {
			err = cmp.Or(outfile.SyncFolder(dir), dir.Close())
		}
	}
	return err
}

// put renames a file to box/at, or box.2/at if that is taken, and returns the path.
func (m *Mirror) put(from place, box, at string) (to string, err error) {
	var c cursor
	if err := c.start(m.State("")); err != nil {
		return "", err
	}
	defer c.close()
	to = path.Join(box, at)
	for attempt := range attemptsMax {
		var p place
		if p, err = c.place(to); err == nil {
			err = renameNew(from, p)
		}
		if !errors.Is(err, fs.ErrExist) {
			break
		}
		to = fmt.Sprintf("%s.%d/%s", box, attempt+2, at)
	}
	return to, err
}
