// Package mirror keeps a folder equal to the successive versions of a tree. Read apply.go first: it has package extract
// receive and write a version, and decides which paths are deleted.
//
// A mirror's state lies in one folder (state.go). Its index lists the entries that it has written, so that an update
// skips the unchanged ones, and a scan finds the user's edits (scan.go). A replaced or deleted file moves to a shelf
// (shelf.go): to the trash, which has a limit (trash.go), or to the kept files if the user has edited it. Index and
// shelves lie out of a web server's reach (shelf_place.go). An atomic mirror shows its readers only whole versions (atomic.go).
//
// Invariant: a mirror destroys only bytes whose checksum it has recorded as those of a version.
package mirror

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync"
	"time"

	"github.com/gofrs/flock"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrGone means that a mirror's path no longer leads to the folder that was opened.
var ErrGone = errors.New("the folder or its " + StateName + " was moved or deleted, or its disk is not mounted")

// ErrBusy means that another process has opened the mirror.
var ErrBusy = errors.New("another follow is writing it; stop that one first")

// Options say which tree a mirror follows, and how.
type Options struct {
	extract.Flags
	// Source names the series of versions. The files of another source are foreign.
	Source string
	// Basis identifies Wants and the node. After a change, every file is compared again.
	Basis string
	// Wants, unless nil, selects entries by their path in the tree. The others are neither written nor deleted.
	Wants    func(path string, dir bool) bool
	NoDelete bool
	// Atomic makes the mirror's path a link, which turns from one complete version to the next. It excludes State.
	Atomic bool
	// State is a folder outside the mirror that takes the place of StateName; or "".
	State string
	// TrashMax limits the trash in bytes. Default: its part of a tenth of the volume.
	TrashMax int64
	// TrashNotes is a folder through which mirrors share that tenth. Default: the mirror has all of it.
	TrashNotes string
	// Nested records the user's consent to a mirror inside a published folder; see Subscription.
	Nested bool
	// Moved accepts a State that has belonged to another path.
	Moved bool
	// Fault is that of extract.Options.
	Fault func() error
}

// A Mirror is a folder that is kept equal to the versions of a tree. It is not safe for concurrent use, except as a
// neighbour in MakeRoom.
type Mirror struct {
	o       Options
	depot   *depot // nil unless the mirror is atomic; dir is then its work folder
	dir     string
	folder  fs.FileInfo // of dir, when it was opened
	state   string
	records string // the folder of the index and the stage; see placeRecords
	shelves string // the folder of the trash and the kept files; it may not exist
	lock    *flock.Flock
	index   index

	shelving    sync.Mutex // held by a call that may change the trash
	trashSize   int64      // bytes at the last listing, adjusted by each change since
	trashListed time.Time
}

// index lists the entries that a mirror has written. It is a cache: without it, all is compared and nothing deleted.
type index struct {
	Source, Basis string
	Folder        string // the mirror's path, if the state lies outside it
	Beside        string // the mirror's path in the last run, beside which its shelves may lie
	Sequence      uint64
	Snapshot      string                      // the newest version in the depot, to which the link has turned
	Entries       map[string]*extract.Indexed // by path on disk; the root is "."
}

// Open makes the folder if needed, and locks it until Close. A link at dir is followed once.
func Open(dir string, o Options) (_ *Mirror, err error) {
	var d *depot
	if o.Atomic {
		if d, err = openDepot(dir); err != nil {
			return nil, err
		}
		dir, o.State, o.Moved = d.path(workName), d.path(StateName), true
	} else if isAtomic(dir) {
		return nil, fmt.Errorf("follow into %s: %w", dir, ErrAtomic)
	}

	m := &Mirror{o: o, depot: d}
	if err := m.makeState(dir); err != nil {
		return nil, err
	}
	if m.lock, err = lockState(m.state); err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}

	if err := m.placeRecords(); err != nil {
		m.Close()
		return nil, err
	}

	// Load the index. A missing or damaged one, or that of another source, is started afresh.
	text, err := os.ReadFile(m.State(indexName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // an empty index would replace the good one
		m.Close()
		return nil, err
	}
	if gob.NewDecoder(bytes.NewReader(text)).Decode(&m.index) != nil || m.index.Source != o.Source || m.index.Entries["."] == nil {
		m.index = index{Source: o.Source, Entries: map[string]*extract.Indexed{".": {Type: unixfs.TypeDir}}}
	}
	if m.isApart() && m.index.Folder != "" && m.index.Folder != m.dir && !o.Moved {
		m.Close()
		return nil, fmt.Errorf("%s %w: it belongs to %s; name another folder, or delete %s", o.State, ErrBadState, m.index.Folder, m.State(indexName))
	}

	if err := m.placeShelves(); err != nil {
		m.Close()
		return nil, err
	}
	_ = m.subscribe() // a full disk must not keep the mirror from emptying its trash
	m.index.Folder = ""
	if m.isApart() {
		m.index.Folder = m.dir
	}

	// Clear the CIDs of the entries that the next update must not skip. Other options affect all of them. An earlier
	// release may have skipped the links, and its basis says so.
	const hasLinks = true
	if basis := fmt.Sprint(o.Basis, o.NoDelete, hasLinks); m.index.Basis != basis {
		m.index.Basis = basis
		for _, e := range m.index.Entries {
			e.Cid = ""
		}
	}
	for at, e := range m.index.Entries {
		if e.Private && o.SeedExisting {
			m.doubt(at) // so that the node reads it again
		}
	}
	if len(extract.StagesIn(m.records)) > 0 { // an update was interrupted
		m.doubt(".")
	}
	return m, nil
}

// Close unlocks the folder.
func (m *Mirror) Close() error { return m.lock.Close() }

// State returns the path of a name among the mirror's records, which no visitor of a web server can guess.
func (m *Mirror) State(name string) string { return filepath.Join(m.records, name) }

// Dir returns the folder that the mirror's readers see, without links. That of an atomic mirror changes with each version.
func (m *Mirror) Dir() string {
	if m.depot == nil {
		return m.dir
	}
	return m.depot.path(cmp.Or(m.depot.shown(), workName))
}

// Len returns the number of files and folders that the mirror has written.
func (m *Mirror) Len() int { return len(m.index.Entries) }

// Sequence returns the number that came with the last applied version.
func (m *Mirror) Sequence() uint64 { return m.index.Sequence }

// Holds reports whether the folder had all of a version at the last Scan or Apply.
func (m *Mirror) Holds(root cid.Cid) bool {
	return m.hasWritten(root) && (m.depot == nil || m.hasSnapshot(root))
}

func (m *Mirror) hasWritten(root cid.Cid) bool { return m.index.Entries["."].Cid == root.KeyString() }

// fault calls Options.Fault, if there is one.
func (m *Mirror) fault() error {
	if m.o.Fault == nil {
		return nil
	}
	return m.o.Fault()
}

func (m *Mirror) save() error {
	var text bytes.Buffer
	if err := gob.NewEncoder(&text).Encode(m.index); err != nil {
		return err
	}
	return outfile.Write(m.State(indexName), text.Bytes(), outfile.Options{Mode: 0o600})
}

// doubt makes the next update compare a path with the disk. It clears the CIDs of the path and of the folders above it.
func (m *Mirror) doubt(at string) {
	for last := ""; at != last; at, last = path.Dir(at), at {
		if e := m.index.Entries[at]; e != nil {
			e.Cid = ""
		}
	}
}

// check fails if the folder is gone. Otherwise an update could fill the disk below an unmounted mount point.
func (m *Mirror) check() error {
	locked, _ := m.lock.Stat()
	lock, _ := os.Lstat(m.lock.Path())
	folder, _ := os.Stat(m.dir)
	if !os.SameFile(locked, lock) || (m.isApart() && !os.SameFile(m.folder, folder)) {
		return fmt.Errorf("update %s: %w", m.dir, ErrGone)
	}
	return nil
}
