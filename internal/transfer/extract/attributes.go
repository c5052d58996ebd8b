package extract

import (
	"cmp"
	"io/fs"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// fillMode is the mode of a new folder until it is complete: no more open to others than its entry says.
func fillMode(e *assemble.Entry) fs.FileMode { return cmp.Or(e.Mode, fs.ModePerm) | 0o700 }

// Bits of a mode.
const (
	executable  = 0o111
	groupAccess = 0o070
	otherAccess = 0o007
	plainMode   = 0o666 // of a file without a recorded mode, before the umask
)

// lastMode returns the recorded mode with which a path was last delivered, which may be 0 for none.
func (u *update) lastMode(at string) (mode fs.FileMode, known bool) {
	if e := u.base.Index.entries[at]; e != nil {
		return e.Mode, true
	}
	d, known := u.history.deliveryAt(at)
	return d.Mode, known
}

// modeOver returns the mode of a file whose older copy has the mode old. A mirror takes the publisher's. Otherwise a mode
// that the user has chosen stays, except that a recorded one can make the file private, and decides whether it is executable.
func (u *update) modeOver(s Step, old fs.FileMode) fs.FileMode {
	last, known := u.lastMode(s.At)
	asDelivered := known && (cmp.Or(last, plainMode)&^u.umask^old)&outdir.KeptModes == 0
	isMirror := u.o.Existing == shelve
	switch {
	case isMirror && s.Mode != 0:
		return s.Mode &^ u.umask
	case known && s.Mode == last, s.Mode == 0 && !asDelivered: // the sender asks for no change
		return old
	case s.Mode == 0 && !isMirror: // the sender may only have moved to a volume without modes, which opens no file
		return old &^ executable
	case asDelivered:
		return cmp.Or(s.Mode, plainMode) &^ u.umask
	}

	for _, access := range []fs.FileMode{groupAccess, otherAccess} {
		if s.Mode&access == 0 {
			old &^= access
		}
	}
	if s.Mode&executable == 0 {
		return old &^ executable
	}
	return old | old>>2&executable // for those who may read it
}

// mayReopen reports whether a folder is read-only as its entry asks, and so probably not by the user's choice.
func mayReopen(info fs.FileInfo, e *assemble.Entry) bool {
	return e.Type == unixfs.TypeDir && e.Mode != 0 && (e.Mode|info.Mode())&0o200 == 0 && outdir.IsOwn(info)
}

// reopen makes a folder writable until finishFolder, if mayReopen allows it, and reports whether it did.
func reopen(f *outdir.Folder, e *assemble.Entry) bool {
	return mayReopen(f.Info, e) && f.Chmod(".", f.Info.Mode()|0o200) == nil
}

// finishFolder gives a folder the time of its entry. With narrow, it takes back the permissions that the owner needed
// to fill it. A file system may lack both.
func finishFolder(f *outdir.Folder, e *assemble.Entry, narrow bool) error {
	err := setTime(f.At("."), e)
	if extra := 0o700 &^ e.Mode; err == nil && narrow && e.Mode != 0 && extra != 0 {
		err = f.Chmod(".", f.Info.Mode()&^extra)
	}
	if outfile.Unsupported(err) {
		return nil
	}
	return err
}

// setTime sets the recorded time of an entry, if it has one.
func setTime(p outdir.Place, e *assemble.Entry) error {
	if e.Time == nil {
		return nil
	}
	return p.SetTime(e.Time[0], e.Time[1])
}
