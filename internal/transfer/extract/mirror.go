package extract

import (
	"bytes"
	"context"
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

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrMirrorGone means that a mirror's path no longer leads to the folder that was opened.
var ErrMirrorGone = errors.New("the folder or its " + StateName + " was moved or deleted, or its disk is not mounted")

// ErrMirrorBusy means that another process has opened the mirror.
var ErrMirrorBusy = errors.New("another follow is writing it; stop that one first")

// MirrorOptions say which tree a mirror follows, and how.
type MirrorOptions struct {
	// Source names the series of versions. The files of another source are foreign.
	Source string
	// Basis identifies Wants and the node. After a change, every file is compared again.
	Basis string
	// Wants, unless nil, selects entries by their path in the tree. The others are neither written nor deleted.
	Wants    func(path string, dir bool) bool
	NoDelete bool
	Symlinks bool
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
	// SeedExisting is that of Options.
	SeedExisting bool

	fault  func() error // see Options
	volume *volume
}

// A Mirror is a folder that is kept equal to the versions of a tree. It is not safe for concurrent use, except as a
// neighbour in MakeRoom.
//
// Invariant: it destroys only bytes whose checksum it has recorded as those of a version.
type Mirror struct {
	o      MirrorOptions
	dir    string
	folder fs.FileInfo // of dir, when it was opened
	state  string
	lock   *flock.Flock
	index  index

	shelving    sync.Mutex // held by a call that may change the trash
	trashSize   int64      // bytes at the last listing, adjusted by each change since
	trashListed time.Time
}

// index lists the entries that a mirror has written. It is a cache: without it, all is compared and nothing deleted.
type index struct {
	Source, Basis string
	Folder        string // the mirror's path, if the state lies outside it
	Sequence      uint64
	Entries       map[string]*indexed // by path on disk; the root is "."
}

type indexed struct {
	Cid      string // in binary; "" if the disk may differ, here or below
	TreePath string // if the name on disk is a substitute
	Type     unixfs.Type
	Version  version // without a path. Changed is 0 until a scan has found the sum with settled times.
	Private  bool    // see assemble.Entry
}

// OpenMirror makes the folder if needed, and locks it until Close. A link at dir is followed once.
func OpenMirror(dir string, o MirrorOptions) (_ *Mirror, err error) {
	m := &Mirror{o: o}
	if err := m.makeState(dir); err != nil {
		return nil, err
	}
	if m.lock, err = lockState(m.state); err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}

	// Load the index. A missing or damaged one, or that of another source, is started afresh.
	text, err := os.ReadFile(m.State(indexName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // an empty index would replace the good one
		m.Close()
		return nil, err
	}
	if gob.NewDecoder(bytes.NewReader(text)).Decode(&m.index) != nil || m.index.Source != o.Source || m.index.Entries["."] == nil {
		m.index = index{Source: o.Source, Entries: map[string]*indexed{".": {Type: unixfs.TypeDir}}}
	}
	if m.isApart() && m.index.Folder != "" && m.index.Folder != m.dir && !o.Moved {
		m.Close()
		return nil, fmt.Errorf("%s %w: it belongs to %s; name another folder, or delete its index", o.State, ErrBadState, m.index.Folder)
	}

	_ = m.subscribe() // a full disk must not keep the mirror from emptying its trash
	m.index.Folder = ""
	if m.isApart() {
		m.index.Folder = m.dir
	}

	// Clear the CIDs of the entries that the next update must not skip. Other options affect all of them.
	if basis := fmt.Sprint(o.Basis, o.NoDelete, o.Symlinks); m.index.Basis != basis {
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
	if len(StagesIn(m.State(""))) > 0 { // an update was interrupted
		m.doubt(".")
	}
	return m, nil
}

// Close unlocks the folder.
func (m *Mirror) Close() error { return m.lock.Close() }

// State returns the path of a name in the mirror's own folder.
func (m *Mirror) State(name string) string { return filepath.Join(m.state, name) }

// Dir returns the mirror's path, without links.
func (m *Mirror) Dir() string { return m.dir }

// Len returns the number of files and folders that the mirror has written.
func (m *Mirror) Len() int { return len(m.index.Entries) }

// Sequence returns the number that came with the last applied version.
func (m *Mirror) Sequence() uint64 { return m.index.Sequence }

// Holds reports whether the folder had all of a version at the last Scan or Apply.
func (m *Mirror) Holds(root cid.Cid) bool { return m.index.Entries["."].Cid == root.KeyString() }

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
		return fmt.Errorf("update %s: %w", m.dir, ErrMirrorGone)
	}
	return nil
}

// Apply brings the folder to the version of the job that open starts. Nothing changes before all files have arrived.
// If the user changes a file meanwhile, it may succeed although the mirror does not hold the version.
func (m *Mirror) Apply(ctx context.Context, sequence uint64, open func(assemble.Options) (assemble.Node, error)) (Result, error) {
	m.shelving.Lock()
	defer m.shelving.Unlock()
	if err := m.check(); err != nil {
		return Result{}, err
	}

	m.doubt(".")
	for _, d := range StagesIn(m.State("")) { // the index lacks the changes of an interrupted attempt
		for at := range readJournal(d.Stage).versions {
			m.doubt(at)
		}
	}

	// The job skips the entries whose CIDs the index still has.
	r := newRevision(m)
	node, err := open(r.jobOptions())
	if err != nil {
		return Result{}, err
	}
	round, err := node.Plan(ctx)
	if err != nil {
		return Result{}, err
	}
	if round.Root.Type != unixfs.TypeDir {
		return Result{}, fmt.Errorf("follow %s: it is a %s, not a folder; use p2pnode get", round.Cid, round.Root.Type)
	}

	r.root, r.sequence = round.Cid, sequence
	done, err := Assemble(ctx, m.dir, node, round, Options{Record: Record{Ref: StateName, InPlace: true},
		Symlinks: m.o.Symlinks, SeedExisting: m.o.SeedExisting, Existing: shelve, revision: r, fault: m.o.fault, volume: m.o.volume})
	if err != nil {
		m.doubt(".")
	}
	m.trim(&done)
	return done, err
}

// isState reports whether a path in the tree names a mirror's own folder, also by an alias such as P2PNOD~1.
func (m *Mirror) isState(treePath string, state fs.FileInfo) bool {
	dir, name := path.Split(treePath)
	if filename.Fold(name) == StateName {
		return true
	}
	if dir != "" || windowsRefuses(name) {
		return false
	}
	info, _ := os.Lstat(filepath.Join(m.dir, name))
	return os.SameFile(info, state)
}
