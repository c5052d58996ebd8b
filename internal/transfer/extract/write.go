package extract

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// writer carries out a plan. Where the user has changed the disk since, it changes the step's action.
type writer struct {
	*update
	changed   map[string]bool        // folders that get a new name, by path
	inherited map[string]inheritance // by the folder's path
	// sumsAll: the journal gets the checksums of large files too, for a repeated download or for an index.
	sumsAll bool
}

// An inheritance is the protection of a new file in a folder.
type inheritance struct {
	outfile.Protection
	from string // the prefix of the nearest folder that exists
}

func (u *update) newWriter() *writer {
	return &writer{update: u, changed: make(map[string]bool), inherited: make(map[string]inheritance)}
}

// write carries out the steps, and deletes some paths. The parts and the journal are synced before the first change, so
// that after a crash every file under its final name is complete, and the next attempt knows it for the download's own.
func (u *update) write(steps []Step, deletions []string) error {
	w := u.newWriter()
	w.sumsAll = u.o.Existing == shelve
	for _, at := range deletions {
		w.changed[path.Dir(at)] = true
		w.stage.list(Version{Path: []byte(at), Size: -1}) // it matches no file, but leads recover to the slot
	}
	for _, s := range steps {
		w.sumsAll = w.sumsAll || s.action == keep || s.action == missing
		if s.writes() {
			w.changed[path.Dir(s.At)] = true
		}
	}

	// Make the parts and the journal durable. No file of the target changes yet.
	err := w.each(steps, w.prepare)
	if err == nil && len(w.changed) > 0 {
		err = u.target.failure("", cmp.Or(u.stage.save(), outfile.Sync(u.stage.file)))
	}
	if err = cmp.Or(err, w.group.Flush()); err != nil {
		return err
	}

	err = w.change(steps, deletions)

	// Finish the folders from the bottom up, since a final mode may forbid entering one. This follows a failure too,
	// which must leave no read-only folder writable.
	for _, s := range slices.Backward(steps) {
		if s.isDir() && !s.Held && s.action != skip && s.action != keep {
			err = cmp.Or(err, u.target.failure(s.At, w.finish(s)))
		}
	}
	return cmp.Or(err, w.group.Flush(), outfile.SyncFolder(u.target.Top().File))
}

// each calls f for the steps in order, until it fails.
func (w *writer) each(steps []Step, f func(*Step) error) error {
	for i := range steps {
		err := w.o.Fault()
		if err == nil {
			err = f(&steps[i])
		}
		if err != nil {
			return w.target.failure(steps[i].At, err)
		}
	}
	return nil
}

// part returns the place of a step's file or link in the stage.
func (w *writer) part(s *Step) (outdir.Place, error) {
	if s.isFile() {
		return w.stage.MakeWay(partOf(s.Path))
	}
	return w.stage.MakeWay(partOf(s.Path) + ".link") // never opened as a file
}

// lacksPart reports whether a file with content has no complete part. In a step that writes, that happens if the older
// copy was up to date, so that the file was not received, and the user has changed it since.
func (w *writer) lacksPart(s *Step) bool {
	return s.isFile() && (s.Size > 0 || s.ID != 0) && !w.staged[string(s.Path)]
}

// prepare completes a step's part, and lists it in the journal. It does not change the target.
func (w *writer) prepare(s *Step) error {
	if s.writes() && w.lacksPart(s) {
		if err := w.recoverTwin(s); err != nil {
			return err
		}
	}

	// Most of these cases need no part.
	switch {
	case s.isDir():
		// A new or reopened folder stays writable until finish, which the next attempt must do if this one is killed.
		if _, info, err := w.target.Find(s.At); s.writes() || (err == nil && w.changed[s.At] && mayReopen(info, s.Entry)) {
			w.stage.list(Version{Path: []byte(s.At), Folder: true})
		}
		return nil
	case s.action == chmod && w.o.Existing == Replace:
		// List the file if it is untouched since it was compared, or a later download would take the chmod for an edit.
		if p, info, err := w.target.Find(s.At); err == nil {
			if v := VersionOf(s.At, info, 0); v.Changed == w.same[string(s.Path)].Changed || s.Size+v.Size == 0 {
				return cmp.Or(w.listPart(s, p), w.stage.out.Flush())
			}
		}
		return nil
	case !s.writes() || w.isPrepared(s):
		return nil
	case w.lacksPart(s):
		s.action = keep
		return nil
	case !w.staged[string(s.Path)]:
		w.reclaim(s.Entry)
	}

	// Links and empty files are not received, so their parts are made here.
	part, err := w.part(s)
	if err != nil {
		return err
	}
	if !s.isFile() {
		_ = part.Remove(part.Name) // of an earlier attempt
		if err := part.Symlink(string(s.Target), part.Name); err != nil {
			return err
		}
		return w.listPart(s, part)
	}

	flag := 0
	if s.Size == 0 {
		flag = os.O_CREATE | os.O_TRUNC
	}
	f, err := outdir.OpenOwn(part, flag)
	if err != nil {
		return err
	}
	return w.prepareFile(s, part, f)
}

// prepareEarly prepares a small file that has just been written to f, on the guess that the plan will create it. That
// saves opening it again, and its sync overlaps the transfer.
func (w *writer) prepareEarly(e *assemble.Entry, part outdir.Place, f *os.File) error {
	s := &Step{Entry: e, At: string(e.Path), action: create}
	err := w.prepareFile(s, part, f)
	if !s.exposed { // else the plan's step must report it
		w.prepared[s.At] = w.inherit(s.At).from
	}
	return err
}

// isPrepared reports whether prepareEarly has completed a step's part, and its guess was right.
func (w *writer) isPrepared(s *Step) bool {
	from, ok := w.prepared[string(s.Path)]
	return ok && s.action == create && s.At == string(s.Path) && from == w.inherit(s.At).from
}

// listPart lists a part in the journal as a version of the step's path. It also notes whether the volume has opened a
// private file to other users.
func (w *writer) listPart(s *Step, part outdir.Place) error {
	info, err := part.Attrs()
	if err != nil {
		return err
	}
	sum := w.sums[string(s.Path)]
	if sum == 0 && (w.sumsAll || s.Size <= RereadSizeMax) {
		sum = Checksum(part, info, w.buf)
	}
	w.stage.listSenders(VersionOf(s.At, info, sum))

	const others = groupAccess | otherAccess
	s.exposed = s.isFile() && s.Mode != 0 && s.Mode&others == 0 && info.Mode()&others != 0 && s.action != chmod
	return nil
}

// prepareFile gives an open part its attributes, lists it, and starts its sync, which closes it.
func (w *writer) prepareFile(s *Step, part outdir.Place, f *os.File) error {
	outfile.SetSparse(f, false)
	return cmp.Or(w.protect(s, f), setTime(part, s.Entry), w.listPart(s, part), w.sync(s.At, f))
}

// sync starts the sync of a file or folder, and closes it. The error may be that of an earlier one, and then names it.
func (w *writer) sync(at string, f *os.File) error {
	return w.group.Add(f, func(err error) error { return w.target.failure(at, err) })
}

// inherit returns the inheritance of a new file at a path.
func (w *writer) inherit(at string) inheritance {
	dir, _ := path.Split(at)
	if _, known := w.inherited[dir]; !known {
		to, _ := w.target.Seek(at)
		w.inherited[dir] = inheritance{outfile.Inherited(to.Abs, to.Info, w.stage.Top().Info, w.umask), to.Prefix}
	}
	return w.inherited[dir]
}

// protect gives f the protection of the step's older copy, or else that of a new file in its folder.
func (w *writer) protect(s *Step, f *os.File) error {
	p := w.inherit(s.At).Protection
	p.Mode &= cmp.Or(s.Mode&^w.umask, plainMode)
	if s.action != create {
		if to, old, err := w.target.Find(s.At); err == nil && old.Mode().IsRegular() {
			p = outfile.ProtectionOf(to.Path(), old)
			p.Mode = w.modeOver(*s, p.Mode)
		}
	}
	whole, err := p.Apply(f)
	s.unprotected = !whole
	return err
}

// finish gives a folder its time and mode, and starts its sync. A resumed download syncs every folder, since the killed
// attempt may have changed any.
func (w *writer) finish(s Step) error {
	ours := slices.ContainsFunc(w.stage.versions[s.At], func(v Version) bool { return v.Folder })
	if !ours && !w.changed[s.At] && !w.stage.resumed {
		return nil
	}

	p, err := w.target.Seek(s.At + "/")
	if err != nil {
		return err
	}
	dir, err := p.Open(".")
	if err != nil {
		return err
	}
	if ours || w.changed[s.At] {
		err = finishFolder(p.Folder, s.Entry, ours)
	}
	return cmp.Or(err, w.sync(s.At, dir))
}

// commit makes the change of one step.
func (w *writer) commit(s *Step) error {
	// An existing folder that gets new names may have to be made writable first.
	if s.isDir() && s.action == unchanged && w.changed[s.At] {
		p, err := w.target.Seek(s.At + "/")
		if err == nil {
			reopen(p.Folder, s.Entry)
		}
		return err
	}
	if s.action != chmod && (!s.writes() || w.lacksPart(s)) {
		return nil
	}

	to, err := w.target.Seek(s.At)
	switch {
	case err != nil:
		return err
	case s.action == chmod:
		info, err := to.Attrs()
		if err == nil {
			err = to.Chmod(to.Name, w.modeOver(*s, info.Mode().Perm()))
		}
		if outfile.Unsupported(err) || errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	case s.isDir():
		// Mkdir comes before the lstat, since FUSE may still report a deleted folder whose name differs in case.
		if to.Mkdir(to.Name, fillMode(s.Entry)) == nil {
			return nil
		}
		if info, err := to.Attrs(); err == nil && info.IsDir() { // the user has made it meanwhile
			return nil
		} else if err == nil { // a file is in the way
			if err := w.moveBeside(to, to, oldTag, &w.done.Moved); err != nil {
				return err
			}
		}
		return to.Mkdir(to.Name, fillMode(s.Entry))
	case s.action == displace:
		outdir.RemoveFolder(to) // if it is an empty folder. All else moves aside in the last moment.
	}
	return w.commitPart(s, to)
}
