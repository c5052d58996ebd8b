package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// A mirror overwrites nothing. A file that it has written goes to trash/DAY/PATH, and any other to kept/TIME/PATH. A
// file in the trash has its day as its time, which reveals a later write by a program that still has it open.

// The shelves. shelf_place.go says where they lie.
const (
	keptName  = "kept"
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
	for _, day := range outdir.NamesIn(m.shelf(trashName), 0) {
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
	to, err := m.put(from, path.Join(keptName, time.Now().UTC().Format("2006-01-02T150405")), at)
	if err != nil {
		return err
	}
	notes.Moved = append(notes.Moved, extract.Renamed{From: at, To: m.shown(to)})
	return m.syncWay(to) // it may be the user's only copy
}

// syncWay syncs every folder on the way to a shelved file, up to the one that holds the shelves' folder.
func (m *Mirror) syncWay(to string) error {
	for name := m.shelf(to); len(name) >= len(m.shelves); {
		name = filepath.Dir(name)
		dir, err := os.Open(name)
		if err != nil {
			return err
		}
		if err := cmp.Or(outfile.SyncFolder(dir), dir.Close()); err != nil {
			return err
		}
	}
	return nil
}

// put renames a file to box/at, or box.2/at if that is taken, and returns the path. With at "", a folder becomes the box.
func (m *Mirror) put(from outdir.Place, box, at string) (to string, err error) {
	if err := m.makeShelves(); err != nil {
		return "", err
	}
	var c outdir.Cursor
	if err := c.Start(m.shelves); err != nil {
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
		to = path.Join(fmt.Sprintf("%s.%d", box, attempt+2), at)
	}
	return to, err
}
