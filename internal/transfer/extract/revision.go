package extract

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A revision is the part of an update that only a mirror has: it skips indexed entries, and deletes.
type revision struct {
	*Mirror
	root     cid.Cid
	sequence uint64

	substitutes map[string]string // paths on disk, by path in the tree
	folds       map[string]bool   // of the indexed paths; nil until needed
	dropped     []string          // the mirror's paths that the version lacks, each before its folder
}

func newRevision(m *Mirror) *revision {
	r := &revision{Mirror: m, substitutes: make(map[string]string)}
	for at, e := range m.index.Entries {
		if e.TreePath != "" {
			r.substitutes[e.TreePath] = at
		}
	}
	return r
}

// find returns the indexed entry of a path in the tree, or nil.
func (r *revision) find(treePath string) *indexed {
	at := cmp.Or(r.substitutes[treePath], treePath)
	if e := r.index.Entries[at]; e != nil && cmp.Or(e.TreePath, at) == treePath {
		return e
	}
	return nil
}

func (r *revision) wants(treePath string, t unixfs.Type) bool {
	return r.o.Wants == nil || r.o.Wants(treePath, t == unixfs.TypeDir)
}

func (r *revision) jobOptions() assemble.Options {
	o := assemble.Options{Update: len(r.index.Entries) > 1, Has: func(treePath string, c cid.Cid) bool {
		e := r.find(treePath)
		return e != nil && e.Cid == c.KeyString() && e.Type != unixfs.TypeSymlink // the planner needs a link's target
	}}
	o.Withheld = r.hasPrivate()
	if r.o.Wants != nil {
		o.Omits = func(treePath string) bool { return !r.wants(treePath, unixfs.TypeFile) }
	}
	return o
}

// hasPrivate reports whether the node lacks the leaves of some indexed file. r may be nil.
func (r *revision) hasPrivate() bool {
	if r == nil {
		return false
	}
	for _, e := range r.index.Entries {
		if e.Private {
			return true
		}
	}
	return false
}

// isRespelled reports whether a path is new, and may lead to an indexed entry whose name differs in case or accents.
// That entry is about to be deleted, and so is no older copy.
func (r *revision) isRespelled(at string) bool {
	if r == nil || r.index.Entries[at] != nil {
		return false
	}
	if r.folds == nil {
		r.folds = make(map[string]bool)
		for at := range r.index.Entries {
			r.folds[filename.Fold(at)] = true
		}
	}
	return r.folds[filename.Fold(at)]
}

// narrow returns the wanted entries of a checked tree and the folders above them. It leaves out any entry that names a
// state folder, and gives the held entries their type from the index.
func (r *revision) narrow(tree []assemble.Entry, notes *Result) (wanted []assemble.Entry) {
	state, _ := os.Lstat(r.State(""))

	// Going backwards, a folder comes after its entries. So it is known by then whether one of them needs the folder,
	// and the entries of a reserved folder are the last ones in wanted.
	needed := map[string]bool{"": true}
	for _, e := range slices.Backward(tree) {
		at := string(e.Path)
		if e.Held {
			e.Type = r.find(at).Type
		} else if at != "" && r.isState(at, state) {
			notes.Reserved = append(notes.Reserved, at)
			for len(wanted) > 0 && strings.HasPrefix(string(wanted[len(wanted)-1].Path), at+"/") {
				wanted = wanted[:len(wanted)-1]
			}
			continue
		}
		if e.Held || needed[at] || r.wants(at, e.Type) {
			wanted = append(wanted, e)
			needed[path.Dir(at)] = true
		}
	}
	slices.Reverse(wanted)
	return wanted
}

// listDropped finds the paths that the index or an interrupted attempt has, and the plan lacks or gives another type.
func (w *writer) listDropped(steps []step) {
	r, planned := w.o.revision, map[string]step{".": {Entry: &w.root}}
	for _, s := range steps {
		if s.action != displace {
			planned[s.at] = s
		}
	}

	// The plan does not name the entries below a held folder, although they stay. So the nearest planned folder above
	// an unplanned path decides.
	for at := range r.index.Entries {
		above := at
		for planned[above].Entry == nil && above != "." {
			above = folderOf(above)
		}
		if s := planned[above]; above != at && s.Entry != nil && !s.Held {
			r.dropped = append(r.dropped, at)
		}
	}
	for at := range w.stage.versions {
		if planned[at].Entry == nil && r.index.Entries[at] == nil {
			r.dropped = append(r.dropped, at)
		}
	}

	// In reverse order, a folder is empty by the time that it is deleted.
	slices.SortFunc(r.dropped, func(a, b string) int { return strings.Compare(b, a) })
	for _, at := range r.dropped {
		if r.mayDelete(at) {
			w.changed[path.Dir(at)] = true
			w.stage.list(version{Path: []byte(at), Size: -1}) // it matches no file, but leads recover to the slot
		}
	}
}

func (r *revision) mayDelete(at string) bool {
	e := cmp.Or(r.index.Entries[at], new(indexed))
	return !r.o.NoDelete && (e.Type == unixfs.TypeDir || r.wants(cmp.Or(e.TreePath, at), e.Type))
}

// deleteDropped must run before any name is created, since the volume may not tell a new name from a dropped one.
func (w *writer) deleteDropped() error {
	for _, at := range w.o.revision.dropped {
		if !w.o.revision.mayDelete(at) {
			continue
		}
		if err := cmp.Or(w.o.fault(), w.delete(at)); err != nil {
			return w.target.failure(at, err)
		}
	}
	return nil
}

// delete removes a dropped path. A folder goes only if it is empty. A file goes to a shelf if the index has a file at
// that path or the mirror has written its bytes; any other is the user's, and stays.
func (w *writer) delete(at string) error {
	p, info, err := w.target.find(at)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}

	if p.prefix != "" && p.reopen(&assemble.Entry{Type: unixfs.TypeDir, Mode: p.info.Mode().Perm()}) {
		defer p.Chmod(".", p.info.Mode())
	}
	switch e := w.o.revision.index.Entries[at]; {
	case info.IsDir():
		removeFolder(p) // unless it holds foreign files
	case e != nil && e.Type != unixfs.TypeDir, w.owns(at, p):
		w.done.Deleted++
		return w.vacate(at, p)
	}
	return nil
}

// record saves the index of a written plan.
func (u *update) record(steps []step) error {
	r := u.o.revision
	// A dropped file that the options keep on disk stays in the index, without its CID.
	for _, at := range r.dropped {
		if e := r.index.Entries[at]; e != nil {
			e.Cid = ""
			if _, _, err := u.target.find(at); err != nil || r.mayDelete(at) {
				delete(r.index.Entries, at)
			}
		}
	}

	r.index.Sequence = r.sequence
	r.index.Entries["."].Cid = r.root.KeyString()
	for _, s := range steps {
		switch {
		case s.action == keep || s.action == missing:
			r.doubt(s.at)
		case !s.Held:
			e := &indexed{Cid: s.Cid.KeyString(), Type: s.Type, Version: u.written(s), Private: s.Private}
			if s.at != string(s.Path) {
				e.TreePath = string(s.Path)
			}
			r.index.Entries[s.at] = e
		}
	}

	if err := u.o.fault(); err != nil {
		return err
	}
	return r.save()
}

// written returns the version that a step has left. Its sum is never read from the target, which the user may have
// changed.
func (u *update) written(s step) version {
	v, same := u.same[string(s.Path)]
	switch listed := u.stage.versions[s.at]; {
	case s.isDir():
		return version{}
	case s.writes():
		v = listed[len(listed)-1] // prepare has listed the part
	case !s.isFile():
		v.Sum = linkSum(string(s.Target))
	case s.Size == 0:
		v.Sum = xxhash.Sum64(nil)
	case !same: // it was received, and then found equal to the file on disk
		if part, info, err := u.stage.find(partOf(s.Path)); err == nil {
			v.Sum = checksum(part, info, u.buf)
		}
	}

	// Only a large file is trusted by its times. They are read again, since a rename or chmod sets the change time.
	if v.Size > rereadSizeMax {
		if _, info, err := u.target.find(s.at); err == nil && v.resembles(info) {
			return versionOf("", info, v.Sum)
		}
	}
	return version{Sum: v.Sum}
}
