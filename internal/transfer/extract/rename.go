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
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
)

// The tags in the names of a downloaded file beside the user's, and of a file or folder that was moved aside.
const (
	newTag = ".p2pnode-new"
	oldTag = ".p2pnode-old"
)

// commitPart moves a step's part to its place, through a copy if that is on another mount.
func (w *writer) commitPart(s *Step, to outdir.Place) error {
	part, err := w.part(s)
	if err == nil {
		err = w.move(s, part, to)
	}
	if !errno.Is(err, errno.OtherMount) {
		return err
	}

	// A rename cannot cross mounts, so make a copy in the destination's folder. It has times of its own, and so is
	// listed in the journal too.
	near := to.At(w.tempName())
	if s.isFile() {
		err = w.copyPart(s, part, near)
	} else {
		err = near.Symlink(string(s.Target), near.Name)
	}

	if err == nil {
		err = cmp.Or(w.listPart(s, near), w.stage.save(), w.o.Fault())
	}
	if err == nil {
		err = w.move(s, near, to)
	} else {
		err = w.overwrite(s, part, to, err)
	}
	_ = near.Remove(near.Name) // unless it has moved
	return err
}

// tempName is the name of commitPart's copy. It is the same in each attempt, so that recover can remove a stray one.
func (u *update) tempName() string {
	sum := sha256.Sum256([]byte(u.stage.Stage))
	return outfile.TempPrefix + base32.StdEncoding.EncodeToString(sum[:])[:outfile.TempSuffixSize]
}

func (w *writer) copyPart(s *Step, part, near outdir.Place) error {
	from, err := part.OpenRead()
	if err != nil {
		return err
	}
	defer from.Close()
	f, err := outdir.OpenOwn(near, os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	return cmp.Or(w.fill(f, from, s.Size), w.protect(s, f), setTime(near, s.Entry), outfile.Sync(f), f.Close())
}

// move renames a complete file to its place, or beside it if a file of the user's is there by now.
func (w *writer) move(s *Step, from, to outdir.Place) error {
	if s.action == displace {
		if err := w.displace(from, to); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	if w.o.Existing == shelve {
		return w.supplant(s, from, to)
	}

	// The user may have saved the file since the plan was made, so ask the journal again.
	if s.action == replace && w.stage.lists(s.At, to, w.buf) {
		return w.overwrite(s, from, to, w.swap(s, from, to))
	}
	if s.action != keep {
		if err := outdir.RenameNew(from, to); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}

	// The name is taken by a file that must stay.
	if info, err := to.Attrs(); err == nil && w.isCurrent(*s, to, info) { // another get has been faster
		s.action = unchanged
		return nil
	}
	s.action = keep
	return w.moveBeside(from, to, newTag, &w.done.Beside)
}

// displace renames from to its place, and first moves aside whatever is there. Its first attempt fails if from is on
// another mount, so the older copy stays until commitPart has made a copy that can take its place at once.
func (w *writer) displace(from, to outdir.Place) error {
	if err := outdir.RenameNew(from, to); !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := w.moveBeside(to, to, oldTag, &w.done.Moved); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return outdir.RenameNew(from, to)
}

// swap replaces a file. Where the system can, the two change places, so that even a save in the last instant survives.
func (w *writer) swap(s *Step, from, to outdir.Place) error {
	if swapped, err := w.swapBySlot(s, from, to); swapped || err != nil {
		return err
	}
	if !w.stage.lists(s.At, to, w.buf) {
		return w.move(s, from, to)
	}
	return outdir.Rename(from, to)
}

// swapBySlot moves from to a slot in the stage, exchanges the slot with to, and disposes of the older file that is then
// in the slot. The slot's name lets recover finish that after a kill. If the system cannot exchange the files, both
// stay where they were.
func (w *writer) swapBySlot(s *Step, from, to outdir.Place) (swapped bool, _ error) {
	slot := w.stage.Top().At(slotOf(s.At))
	if outdir.Rename(from, slot) != nil {
		return false, nil
	}
	if w.o.Fault() != nil || outdir.Exchange(slot, to) != nil {
		return false, outdir.Rename(slot, from)
	}
	if err := w.o.Fault(); err != nil {
		return true, err
	}
	return true, w.clearSlot(s.At, to)
}

// slotOf returns the name in the stage with which a path is exchanged.
func slotOf(at string) string { return path.Base(partOf([]byte(at))) + oldTag }

// clearSlot removes the older file that was exchanged with a path. If the user has edited that file, it goes back
// beside the path instead. A Revision shelves it in either case.
func (u *update) clearSlot(at string, to outdir.Place) error {
	slot := u.stage.Top().At(slotOf(at))
	info, err := slot.Attrs()
	if err != nil {
		return err
	}
	if u.o.Existing == shelve {
		return u.base.Shelve(Displaced{At: at, Place: slot, Info: info, Edited: !u.owns(at, slot)}, &u.done)
	}

	// The exchange has set the change time, which is no reason to read a large file again.
	untouched := func(v Version) bool { return v.Size > RereadSizeMax && v.Resembles(info) }
	if slices.ContainsFunc(u.stage.versions[at], untouched) || u.stage.lists(at, slot, u.buf) {
		return slot.Remove(slot.Name)
	}
	return u.moveBeside(slot, to.At(path.Base(at)), oldTag, &u.done.Moved)
}

// overwrite writes into a file if cause says that it cannot be replaced, as when it is a mount point.
func (w *writer) overwrite(s *Step, from, to outdir.Place, cause error) error {
	if !outfile.Refused(cause) {
		return cause
	}
	replacesFile := w.o.Existing != shelve && s.action == replace && s.isFile()
	if !replacesFile || !w.stage.lists(s.At, to, w.buf) {
		return cause
	}
	if info, err := to.Attrs(); err != nil || !info.Mode().IsRegular() {
		return cause
	}
	s.unprotected = false
	return outfile.Overwrite(from.Root, from.Name, to.Root, to.Name)
}

// beside returns a place next to p: "notes.txt" gives "notes.p2pnode-new.txt", then "notes.p2pnode-new-2.txt".
func beside(p outdir.Place, tag string, attempt int) outdir.Place {
	if attempt > 0 {
		tag = fmt.Sprintf("%s-%d", tag, attempt+1)
	}
	return p.At(naming.Tagged(p.Name, tag))
}

// moveBeside renames from to a free name next to p, and reports that in list.
func (u *update) moveBeside(from, p outdir.Place, tag string, list *[]Renamed) (err error) {
	for attempt := range attemptsMax {
		to := beside(p, tag, attempt)
		if err = outdir.RenameNew(from, to); err == nil {
			*list = append(*list, Renamed{From: u.target.shown(p.Prefix + p.Name), To: u.target.shown(p.Prefix + to.Name)})
		}
		if !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return err
}

// reclaim gives an entry the part that an earlier attempt has left beside the user's version.
func (u *update) reclaim(e *assemble.Entry) {
	if !u.stage.resumed {
		return
	}
	part, err := u.stage.MakeWay(partOf(e.Path))
	if err != nil {
		return
	}

	// Take back only the files that the journal lists. The user may have edited the others.
	at, p, _ := u.older(e)
	for attempt := 0; attempt < attemptsMax && p.Name != ""; attempt++ {
		earlier := beside(p, newTag, attempt)
		info, err := earlier.Attrs()
		if err != nil {
			return
		}
		if u.stage.lists(at, earlier, u.buf) && (!info.Mode().IsRegular() || outdir.Rename(earlier, part) != nil) {
			_ = earlier.Remove(earlier.Name) // if it stays, the next name is used
		}
	}
}

// recover completes the renames that a killed attempt had begun, and undoes a chmod -R of the stage.
func (u *update) recover() (err error) {
	top, slots, swept := u.stage.Top(), make(map[string]bool), make(map[string]bool)
	for _, name := range outdir.NamesIn(top.Abs, 0) {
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
			to, _ := u.target.Seek(at)
			err = cmp.Or(err, u.clearSlot(at, to))
		}
		if dir := path.Dir(at); !swept[dir] {
			swept[dir] = true
			_ = u.target.Top().Remove(path.Join(dir, u.tempName())) // there is rarely one
		}
	}
	return err
}
