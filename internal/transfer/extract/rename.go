package extract

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// The tags in the names of a downloaded file beside the user's, and of a file or folder that was moved aside.
const (
	newTag = ".p2pnode-new"
	oldTag = ".p2pnode-old"
)

// commitPart moves a step's part to its place, through a copy if that is on another mount.
func (w *writer) commitPart(s *step, to place) error {
	part, err := w.part(s)
	if err == nil {
		err = w.move(s, part, to)
	}
	if !errno.Is(err, errno.OtherMount) {
		return err
	}

	// A rename cannot cross mounts, so make a copy in the destination's folder. It has times of its own, and so is
	// listed in the journal too.
	near := place{to.folder, w.tempName()}
	if s.isFile() {
		err = w.copyPart(s, part, near)
	} else {
		err = near.Symlink(string(s.Target), near.name)
	}

	if err == nil {
		err = cmp.Or(w.listPart(s, near), w.stage.save(), w.o.fault())
	}
	if err == nil {
		err = w.move(s, near, to)
	} else {
		err = w.overwrite(s, part, to, err)
	}
	_ = near.Remove(near.name) // unless it has moved
	return err
}

// tempName is the name of commitPart's copy. It is the same in each attempt, so that recover can remove a stray one.
func (u *update) tempName() string {
	sum := sha256.Sum256([]byte(u.stage.Stage))
	return outfile.TempPrefix + base32.StdEncoding.EncodeToString(sum[:])[:outfile.TempSuffixSize]
}

func (w *writer) copyPart(s *step, part, near place) error {
	from, err := part.read()
	if err != nil {
		return err
	}
	defer from.Close()
	f, err := openOwn(near, os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	return cmp.Or(w.fill(f, from, s.Size), w.protect(s, f), setTime(near, s.Entry), outfile.Sync(f), f.Close())
}

// move renames a complete file to its place, or beside it if a file of the user's is there by now.
func (w *writer) move(s *step, from, to place) error {
	if w.o.Existing == shelve {
		return w.supplant(s, from, to)
	}

	// The user may have saved the file since the plan was made, so ask the journal again.
	if s.action == replace && w.stage.lists(s.at, to, w.buf) {
		return w.overwrite(s, from, to, w.swap(s, from, to))
	}
	if s.action != keep {
		if err := renameNew(from, to); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}

	// The name is taken by a file that must stay.
	if info, err := to.lstat(); err == nil && w.isCurrent(*s, to, info) { // another get has been faster
		s.action = unchanged
		return nil
	}
	s.action = keep
	return w.moveBeside(from, to, newTag, &w.done.Beside)
}

// swap replaces a file. Where the system can, the two change places, so that even a save in the last instant survives.
func (w *writer) swap(s *step, from, to place) error {
	if swapped, err := w.swapBySlot(s, from, to); swapped || err != nil {
		return err
	}
	if !w.stage.lists(s.at, to, w.buf) {
		return w.move(s, from, to)
	}
	return rename(from, to)
}

// swapBySlot moves from to a slot in the stage, exchanges the slot with to, and disposes of the older file that is then
// in the slot. The slot's name lets recover finish that after a kill. If the system cannot exchange the files, both
// stay where they were.
func (w *writer) swapBySlot(s *step, from, to place) (swapped bool, _ error) {
	slot := place{w.stage.top(), slotOf(s.at)}
	if rename(from, slot) != nil {
		return false, nil
	}
	if w.o.fault() != nil || exchange(slot, to) != nil {
		return false, rename(slot, from)
	}
	if err := w.o.fault(); err != nil {
		return true, err
	}
	return true, w.clearSlot(s.at, to)
}

// slotOf returns the name in the stage with which a path is exchanged.
func slotOf(at string) string { return path.Base(partOf([]byte(at))) + oldTag }

// clearSlot removes the older file that was exchanged with a path. If the user has edited that file, it goes back
// beside the path instead. A mirror puts it on a shelf in either case.
func (u *update) clearSlot(at string, to place) error {
	slot := place{u.stage.top(), slotOf(at)}
	info, err := slot.lstat()
	if err != nil {
		return err
	}
	if u.o.Existing == shelve {
		return u.shelveSlot(at, slot, info)
	}

	// The exchange has set the change time, which is no reason to read a large file again.
	untouched := func(v version) bool { return v.Size > rereadSizeMax && v.resembles(info) }
	if slices.ContainsFunc(u.stage.versions[at], untouched) || u.stage.lists(at, slot, u.buf) {
		return slot.Remove(slot.name)
	}
	return u.moveBeside(slot, place{to.folder, path.Base(at)}, oldTag, &u.done.Moved)
}

// overwrite writes into a file if cause says that it cannot be replaced, as when it is a mount point.
func (w *writer) overwrite(s *step, from, to place, cause error) error {
	if !outfile.Refused(cause) {
		return cause
	}
	replacesFile := w.o.Existing != shelve && s.action == replace && s.isFile()
	if !replacesFile || !w.stage.lists(s.at, to, w.buf) {
		return cause
	}
	if info, err := to.lstat(); err != nil || !info.Mode().IsRegular() {
		return cause
	}
	s.unprotected = false
	return outfile.Overwrite(from.Root, from.name, to.Root, to.name)
}

// renameNew renames unless the new name exists.
func renameNew(from, to place) error {
	err := renameExclusive(from, to)
	if !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if _, err := to.lstat(); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(err, fs.ErrExist)
	}
	return rename(from, to)
}

// beside returns a place next to p: "notes.txt" gives "notes.p2pnode-new.txt", then "notes.p2pnode-new-2.txt".
func beside(p place, tag string, attempt int) place {
	if attempt > 0 {
		tag = fmt.Sprintf("%s-%d", tag, attempt+1)
	}
	return place{p.folder, tagged(p.name, tag)}
}

// moveBeside renames from to a free name next to p, and reports that in list.
func (u *update) moveBeside(from, p place, tag string, list *[]Renamed) (err error) {
	for attempt := range attemptsMax {
		to := beside(p, tag, attempt)
		if err = renameNew(from, to); err == nil {
			*list = append(*list, Renamed{From: u.target.shown(p.prefix + p.name), To: u.target.shown(p.prefix + to.name)})
		}
		if !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return err
}

// reclaim gives an entry the part that an earlier attempt has left elsewhere: beside the user's version, or at the top
// of the stage, where release 0.2 kept it.
func (u *update) reclaim(e *assemble.Entry) {
	if !u.stage.resumed {
		return
	}
	part, err := u.stage.place(partOf(e.Path))
	if err != nil {
		return
	}
	_ = rename(place{u.stage.top(), part.name}, part)

	// Take back only the files that the journal lists. The user may have edited the others.
	at, p, _ := u.older(e)
	for attempt := 0; attempt < attemptsMax && p.name != ""; attempt++ {
		earlier := beside(p, newTag, attempt)
		info, err := earlier.lstat()
		if err != nil {
			return
		}
		if u.stage.lists(at, earlier, u.buf) && (!info.Mode().IsRegular() || rename(earlier, part) != nil) {
			_ = earlier.Remove(earlier.name) // if it stays, the next name is used
		}
	}
}

// recover completes the renames that a killed attempt had begun, and undoes a chmod -R of the stage.
func (u *update) recover() (err error) {
	top, slots, swept := u.stage.top(), make(map[string]bool), make(map[string]bool)
	for _, name := range namesIn(top.abs, 0) {
		if path.Ext(name) == oldTag {
			slots[name] = true
		} else if info, err := top.Lstat(name); err == nil && info.Mode()&0o700 != 0o700 && info.IsDir() {
			_ = top.Chmod(name, info.Mode()|0o700) // its use reports a failure
		}
	}

	// A slot's name is a hash, so the journal's paths lead to the slots. They also lead to the folders in which
	// commitPart may have left a copy.
	for at := range u.stage.versions {
		if len(slots) > 0 && slots[slotOf(at)] {
			to, _ := u.target.seek(at)
			err = cmp.Or(err, u.clearSlot(at, to))
		}
		if dir := path.Dir(at); !swept[dir] {
			swept[dir] = true
			_ = u.target.top().Remove(path.Join(dir, u.tempName())) // there is rarely one
		}
	}
	return err
}
