package extract

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// writer carries out a plan. Where the user has changed the disk since, it changes the step's action.
type writer struct {
	*update
	changed   map[string]bool        // folders that get a new name, by path
	inherited map[string]inheritance // by the folder's path
	// unfinished: the download will be repeated, so the journal gets the checksums of large files too.
	unfinished bool
}

// An inheritance is the protection of a new file in a folder.
type inheritance struct {
	outfile.Protection
	from string // the prefix of the nearest folder that exists
}

func (u *update) newWriter() *writer {
	return &writer{update: u, changed: make(map[string]bool), inherited: make(map[string]inheritance)}
}

// write carries out the steps. The parts and the journal are synced before the first rename, so that after a crash
// every file under its final name is complete, and the next attempt knows it for the download's own.
func (u *update) write(steps []step) error {
	w := u.newWriter()
	if u.o.revision != nil {
		w.unfinished = true // a mirror's index needs every checksum
		w.listDropped(steps)
	}
	for _, s := range steps {
		w.unfinished = w.unfinished || s.action == keep || s.action == missing
		if s.writes() {
			w.changed[path.Dir(s.at)] = true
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

	// Change the target.
	if u.o.revision != nil {
		err = w.deleteDropped()
	}
	if err == nil {
		err = w.each(steps, w.commit)
	}

	// Finish the folders from the bottom up, since a final mode may forbid entering one. This follows a failure too,
	// which must leave no read-only folder writable.
	for _, s := range slices.Backward(steps) {
		if s.isDir() && !s.Held && s.action != skip && s.action != keep {
			err = cmp.Or(err, u.target.failure(s.at, w.finish(s)))
		}
	}
	return cmp.Or(err, w.group.Flush(), outfile.SyncFolder(u.target.top().file))
}

// each calls f for the steps in order, until it fails.
func (w *writer) each(steps []step, f func(*step) error) error {
	for i := range steps {
		err := w.o.fault()
		if err == nil {
			err = f(&steps[i])
		}
		if err != nil {
			return w.target.failure(steps[i].at, err)
		}
	}
	return nil
}

// part returns the place of a step's file or link in the stage.
func (w *writer) part(s *step) (place, error) {
	if s.isFile() {
		return w.stage.place(partOf(s.Path))
	}
	return w.stage.place(partOf(s.Path) + ".link") // never opened as a file
}

// lacksPart reports whether a file with content has no complete part. In a step that writes, that happens if the older
// copy was up to date, so that the file was not received, and the user has changed it since.
func (w *writer) lacksPart(s *step) bool {
	return s.isFile() && (s.Size > 0 || s.ID != 0) && !w.staged[string(s.Path)]
}

// prepare completes a step's part, and lists it in the journal. It does not change the target.
func (w *writer) prepare(s *step) error {
	if s.writes() && w.lacksPart(s) {
		if err := w.recoverTwin(s); err != nil {
			return err
		}
	}

	// Most of these cases need no part.
	switch {
	case s.isDir():
		// A new or reopened folder stays writable until finish, which the next attempt must do if this one is killed.
		if _, info, err := w.target.find(s.at); s.writes() || (err == nil && w.changed[s.at] && mayReopen(info, s.Entry)) {
			w.stage.list(version{Path: []byte(s.at), Folder: true})
		}
		return nil
	case s.action == chmod && w.o.Existing != shelve:
		// List the file if it is untouched since it was compared, or a later download would take the chmod for an edit.
		if p, info, err := w.target.find(s.at); err == nil {
			if v := versionOf(s.at, info, 0); v.Changed == w.same[string(s.Path)].Changed || s.Size+v.Size == 0 {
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
		_ = part.Remove(part.name) // of an earlier attempt
		if err := part.Symlink(string(s.Target), part.name); err != nil {
			return err
		}
		return w.listPart(s, part)
	}

	flag := 0
	if s.Size == 0 {
		flag = os.O_CREATE | os.O_TRUNC
	}
	f, err := openOwn(part, flag)
	if err != nil {
		return err
	}
	return w.prepareFile(s, part, f)
}

// prepareEarly prepares a small file that has just been written to f, on the guess that the plan will create it. That
// saves opening it again, and its sync overlaps the transfer.
func (w *writer) prepareEarly(e *assemble.Entry, part place, f *os.File) error {
	s := &step{Entry: e, at: string(e.Path), action: create}
	err := w.prepareFile(s, part, f)
	if !s.exposed { // else the plan's step must report it
		w.prepared[s.at] = w.inherit(s.at).from
	}
	return err
}

// isPrepared reports whether prepareEarly has completed a step's part, and its guess was right.
func (w *writer) isPrepared(s *step) bool {
	from, ok := w.prepared[string(s.Path)]
	return ok && s.action == create && s.at == string(s.Path) && from == w.inherit(s.at).from
}

// listPart lists a part in the journal as a version of the step's path. It also notes whether the volume has opened a
// private file to other users.
func (w *writer) listPart(s *step, part place) error {
	info, err := part.lstat()
	if err != nil {
		return err
	}
	sum := w.sums[string(s.Path)]
	if sum == 0 && (w.unfinished || s.Size <= rereadSizeMax) {
		sum = checksum(part, info, w.buf)
	}
	w.stage.list(versionOf(s.at, info, sum))

	const others = 0o077
	s.exposed = s.isFile() && s.Mode != 0 && s.Mode&others == 0 && info.Mode()&others != 0 && s.action != chmod
	return nil
}

// prepareFile gives an open part its attributes, lists it, and starts its sync, which closes it.
func (w *writer) prepareFile(s *step, part place, f *os.File) error {
	outfile.SetSparse(f, false)
	return cmp.Or(w.protect(s, f), setTime(part, s.Entry), w.listPart(s, part), w.sync(s.at, f))
}

// sync starts the sync of a file or folder, and closes it. The error may be that of an earlier one, and then names it.
func (w *writer) sync(at string, f *os.File) error {
	return w.group.Add(f, func(err error) error { return w.target.failure(at, err) })
}

// inherit returns the inheritance of a new file at a path.
func (w *writer) inherit(at string) inheritance {
	dir, _ := path.Split(at)
	if _, known := w.inherited[dir]; !known {
		to, _ := w.target.seek(at)
		w.inherited[dir] = inheritance{outfile.Inherited(to.abs, to.info, w.stage.top().info, w.umask), to.prefix}
	}
	return w.inherited[dir]
}

// protect gives f the protection of the step's older copy, or else that of a new file in its folder.
func (w *writer) protect(s *step, f *os.File) error {
	p := w.inherit(s.at).Protection
	p.Mode &= cmp.Or(s.Mode&^w.umask, 0o666)
	if s.action != create {
		if to, old, err := w.target.find(s.at); err == nil && old.Mode().IsRegular() {
			p = outfile.ProtectionOf(to.path(), old)
			p.Mode = cmp.Or(s.Mode&^w.umask, p.Mode)
		}
	}
	whole, err := p.Apply(f)
	s.unprotected = !whole
	return err
}

// setTime sets the recorded time of an entry, or the nearest that package os can express.
func setTime(p place, e *assemble.Entry) error {
	if e.Time == nil {
		return nil
	}
	const secondsMax = min(math.MaxInt64/int64(time.Second)-1, math.MaxInt) // 2038 on 32-bit systems
	t := time.Unix(min(max(e.Time[0], -secondsMax), secondsMax), e.Time[1])
	if err := p.Chtimes(p.name, t, t); !outfile.Unsupported(err) {
		return err
	}
	return nil
}

// finish gives a folder its time and mode, and starts its sync. A resumed download syncs every folder, since the killed
// attempt may have changed any.
func (w *writer) finish(s step) error {
	ours := slices.ContainsFunc(w.stage.versions[s.at], func(v version) bool { return v.Folder })
	if !ours && !w.changed[s.at] && !w.stage.resumed {
		return nil
	}

	p, err := w.target.seek(s.at + "/")
	if err != nil {
		return err
	}
	dir, err := p.Open(".")
	if err != nil {
		return err
	}
	if ours || w.changed[s.at] {
		err = finishFolder(p.folder, s.Entry, ours)
	}
	return cmp.Or(err, w.sync(s.at, dir))
}

// commit makes the change of one step.
func (w *writer) commit(s *step) error {
	// An existing folder that gets new names may have to be made writable first.
	if s.isDir() && s.action == unchanged && w.changed[s.at] {
		p, err := w.target.seek(s.at + "/")
		if err == nil {
			p.reopen(s.Entry)
		}
		return err
	}
	if s.action != chmod && (!s.writes() || w.lacksPart(s)) {
		return nil
	}

	to, err := w.target.seek(s.at)
	switch {
	case err != nil:
		return err
	case s.action == chmod:
		err = to.Chmod(to.name, s.Mode&^w.umask)
		if outfile.Unsupported(err) || errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	case s.isDir():
		// Mkdir comes before the lstat, since FUSE may still report a deleted folder whose name differs in case.
		if to.Mkdir(to.name, fillMode(s.Entry)) == nil {
			return nil
		}
		if info, err := to.lstat(); err == nil && info.IsDir() { // the user has made it meanwhile
			return nil
		} else if err == nil { // a file is in the way
			if err := w.moveBeside(to, to, oldTag, &w.done.Moved); err != nil {
				return err
			}
		}
		return to.Mkdir(to.name, fillMode(s.Entry))
	case s.action == displace && !removeFolder(to): // an empty folder is removed, and any other moves aside
		if err := w.moveBeside(to, to, oldTag, &w.done.Moved); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return w.commitPart(s, to)
}
