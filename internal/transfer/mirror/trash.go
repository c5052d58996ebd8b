package mirror

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	disk "github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

const (
	// trashTime counts from the start of the day, so that a file stays for seven whole days.
	trashTime = 8 * 24 * time.Hour
	// trashSlack is the ratio of the limit to the room that a trim leaves, so that few updates must list the trash.
	trashSlack = 10
)

// dayOf returns the day of a folder in the trash, or zero.
func dayOf(name string) time.Time {
	name, _, _ = strings.Cut(name, ".")
	day, _ := time.Parse(time.DateOnly, name)
	return day
}

// destroy removes a file or an empty folder from the trash. A file that was written since it came there goes to the
// kept files instead. After a failure it stays.
func (m *Mirror) destroy(day, at string, notes *extract.Result) {
	var c outdir.Cursor
	if c.Start(m.shelves) != nil {
		return
	}
	defer c.Close()

	p, info, err := c.Find(path.Join(trashName, day, at))
	if err != nil {
		return
	}
	if info.Mode().IsRegular() && !info.ModTime().Equal(dayOf(day)) {
		err = m.keep(p, at, notes)
	} else {
		err = p.Remove(p.Name)
	}
	if err == nil && !info.IsDir() {
		m.trashSize -= trashedSize(info)
	}
}

// expire empties the days of the trash that are over.
func (m *Mirror) expire(notes *extract.Result) {
	var empty func(day, at string)
	empty = func(day, at string) {
		name := m.shelf(path.Join(trashName, day, at))
		if info, err := os.Lstat(name); err == nil && info.IsDir() {
			for _, below := range outdir.NamesIn(name, 0) {
				empty(day, path.Join(at, below))
			}
		}
		m.destroy(day, at, notes)
	}
	for _, day := range outdir.NamesIn(m.shelf(trashName), 0) {
		if began := dayOf(day); !began.IsZero() && time.Since(began) > trashTime {
			empty(day, "")
		}
	}
}

// trashed is a file in the trash.
type trashed struct {
	day, at string
	size    int64 // bytes on disk
	since   time.Time
}

func trashedSize(info fs.FileInfo) int64 { return max(outdir.Allocated(info), extract.ClusterSize) }

// listTrash returns the files of the trash, oldest first, and their size.
func (m *Mirror) listTrash() (files []trashed, total int64) {
	_ = fs.WalkDir(os.DirFS(m.shelf(trashName)), ".", func(name string, d fs.DirEntry, err error) error {
		day, at, _ := strings.Cut(name, "/")
		if err != nil || d.IsDir() || dayOf(day).IsZero() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			files = append(files, trashed{day, at, trashedSize(info), infile.ChangeTime(info)})
			total += trashedSize(info)
		}
		return nil
	})
	slices.SortFunc(files, func(a, b trashed) int { return cmp.Or(dayOf(a.day).Compare(dayOf(b.day)), a.since.Compare(b.since)) })
	return files, total
}

// discard destroys files of the trash in order until they add up to size bytes, and the folders that they leave empty.
func (m *Mirror) discard(files []trashed, size int64, notes *extract.Result) (discarded int64) {
	for _, f := range files {
		if discarded >= size {
			break
		}
		for at := f.at; at != "."; at = path.Dir(at) {
			m.destroy(f.day, at, notes)
		}
		discarded += f.size
	}
	return discarded
}

// trim keeps the trash within its limit. A file that exceeds the limit alone goes first, and so displaces no other.
func (m *Mirror) trim(notes *extract.Result) {
	defer m.noteTrash()
	limit := m.trashLimit()
	if time.Since(m.trashListed) < trashNotePeriod && m.trashSize <= limit {
		return
	}

	var files []trashed
	files, m.trashSize = m.listTrash()
	m.trashListed = time.Now()
	large := slices.DeleteFunc(slices.Clone(files), func(f trashed) bool { return f.size <= limit })
	m.discard(large, m.trashSize, notes)
	if m.trashSize > limit {
		rest := slices.DeleteFunc(files, func(f trashed) bool { return f.size > limit })
		m.discard(rest, m.trashSize-limit+limit/trashSlack, notes)
	}
}

// MakeRoom destroys the oldest trash if Apply has failed for lack of space, and reports whether that has freed some.
// After its own trash it takes that of the idle neighbours on its disk. The trash stays if all of it would not be
// enough. The kept files always stay. An atomic mirror first gives up the versions that only linger.
func (m *Mirror) MakeRoom(failure error, neighbours ...*Mirror) (done extract.Result, freed bool) {
	if !errors.Is(failure, disk.ErrFull) && !errno.Is(failure, errno.DiskFull) {
		return done, false
	}

	m.shelving.Lock()
	freed = m.prune(0, &done) // their files go to the trash, which the next call empties
	m.shelving.Unlock()
	if freed {
		return done, true
	}

	var givers []*Mirror
	var total int64
	for _, giver := range slices.Insert(neighbours, 0, m) {
		sameDisk := outdir.DeviceOf(giver.folder) == outdir.DeviceOf(m.folder)
		if sameDisk && giver.shelving.TryLock() { // which also fails for a mirror that is named twice
			defer giver.shelving.Unlock()
			_, size := giver.listTrash()
			total += size
			givers = append(givers, giver)
		}
	}

	need := total / 2 // a guess, since a failed write does not say how much is missing
	if e, ok := errors.AsType[*extract.SpaceError](failure); ok {
		free, _ := extract.SpaceAt(m.state)
		need = e.Need - free // not positive if another volume is full
	}
	if need <= 0 || need > total {
		return done, false
	}

	for _, giver := range givers {
		notes := &done
		if giver != m {
			notes = new(extract.Result) // its paths mean nothing here
		}
		files, before := giver.listTrash()
		need -= giver.discard(files, need, notes)
		_, left := giver.listTrash()
		freed = freed || left < before
	}
	return done, freed
}
