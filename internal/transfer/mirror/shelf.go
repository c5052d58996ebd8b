package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// A mirror overwrites nothing. A file that it has written goes to trash/DAY/PATH, and any other to kept/TIME/PATH. A
// file in the trash has its day as its time, which reveals a later write by a program that still has it open.

// The shelves, in the state folder.
const (
	KeptName  = "kept"
	trashName = "trash"
)

// attemptsMax bounds the other folders that are tried for one file.
const attemptsMax = 100

// shelve moves a replaced or deleted file from the stage to its shelf.
func (m *Mirror) shelve(file extract.Displaced, notes *extract.Result) error {
	if file.Edited {
		return m.keep(file.Place, file.At, notes)
	}

	// The trash holds only the latest former version of a path.
	for _, day := range outdir.NamesIn(m.State(trashName), 0) {
		m.destroy(day, file.At, notes)
	}

	today := time.Now().UTC().Format(time.DateOnly)
	if file.Info.Mode().IsRegular() {
		_ = file.Place.Chtimes(file.Place.Name, dayOf(today), dayOf(today)) // else it ends among the kept files
	}
	m.trashSize += trashedSize(file.Info)
	_, err := m.put(file.Place, path.Join(trashName, today), file.At)
	return err
}

// keep moves a file of the user's to the shelf that is never emptied.
func (m *Mirror) keep(from outdir.Place, at string, notes *extract.Result) error {
	to, err := m.put(from, path.Join(KeptName, time.Now().UTC().Format("2006-01-02T150405")), at)
	if err != nil {
		return err
	}
	notes.Moved = append(notes.Moved, extract.Renamed{From: at, To: m.shown(to)})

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
func (m *Mirror) put(from outdir.Place, box, at string) (to string, err error) {
	var c outdir.Cursor
	if err := c.Start(m.State("")); err != nil {
		return "", err
	}
	defer c.Close()
	to = path.Join(box, at)
	for attempt := range attemptsMax {
		var p outdir.Place
		if p, err = c.MakeWay(to); err == nil {
			err = outdir.RenameNew(from, p)
		}
		if !errors.Is(err, fs.ErrExist) {
			break
		}
		to = fmt.Sprintf("%s.%d/%s", box, attempt+2, at)
	}
	return to, err
}
