package extract

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/unixfs"
)

// compareSize is how many bytes of a file are compared at once.
const compareSize = 256 << 10

// older returns the path on disk that an entry will probably get, and the file there. info is nil if there is none.
func (u *update) older(e *assemble.Entry) (at string, p outdir.Place, info fs.FileInfo) {
	at = u.target.lone
	if at == "" {
		// The plan needs the whole tree, so guess its choice for each name: the first substitute, or a look-alike.
		var treePath string
		for name := range strings.SplitSeq(string(e.Path), "/") {
			if naming.CheckEntry(name) != nil {
				return "", p, nil // the checker reports it
			}
			treePath = path.Join(treePath, name)
			if !naming.IsPortable(name) && u.volume(path.Join(at, name)).Fit(name) != name {
				name = naming.Substitute(name, 0)
			} else {
				name = u.spelled(at, treePath)
			}
			at = path.Join(at, name)
		}
	}

	if !u.target.absent && !u.target.made {
		p, info, _ = u.target.Find(at) // the planner reports errors
	}
	if info != nil && u.base.Index.isRespelled(at) {
		return at, p, nil
	}
	return at, p, info
}

// listReplaceable lists an entry's older copy in the journal, if the policy allows its replacement.
func (u *update) listReplaceable(e *assemble.Entry) {
	switch {
	case u.stage.Empty || e.Type == unixfs.TypeDir:
	case u.o.Existing == Update:
		u.listDelivered(e)
	case u.o.Existing == Replace && !u.stage.Surveyed:
		u.listPredating(e)
	}
}

// listDelivered lists an older copy that is as this sender has delivered it.
func (u *update) listDelivered(e *assemble.Entry) {
	at, p, info := u.older(e)
	if _, known := u.history.deliveryAt(at); !known && !u.history.Pathless {
		return
	}
	if info == nil || info.IsDir() || u.stage.lists(at, p, u.buf) {
		return
	}

	// The times are read last, since the user may save the file while it is read.
	sum := Checksum(p, info, u.buf)
	if info, err := p.Attrs(); err == nil && u.history.delivered(at, VersionOf(at, info, sum)) {
		u.stage.listSenders(VersionOf(at, info, sum))
	}
}

// listPredating lists an older copy that is unchanged since the download began. The user has agreed to lose no other.
func (u *update) listPredating(e *assemble.Entry) {
	j := &u.stage.journal
	at, p, info := u.older(e)
	listed := slices.ContainsFunc(j.versions[at], func(v Version) bool { return !v.Folder })
	if info != nil && !info.IsDir() && !listed {
		sum := Checksum(p, info, u.buf)
		// The times are checked last, since the user may save the file while it is read.
		if info, err := p.Attrs(); err == nil && j.predates(info) {
			j.list(VersionOf(at, info, sum))
		}
	}
}

// endListing notes that all replaceable files are listed. Any later version of them is the user's, whatever its times
// say.
func (u *update) endListing() error {
	u.stage.Surveyed = u.stage.Surveyed || u.o.Existing == Replace
	return u.target.failure("", u.stage.save())
}

// plan plans a tree against the target, and checks the space of the volumes that are mounted below it.
func (u *update) plan(tree []assemble.Entry, notes *Result) ([]Step, error) {
	if u.base.Select != nil {
		tree = u.base.Select(tree, notes)
	}
	steps, err := plan(tree, u.target.lone, u, u.o, notes)
	if conflict, ok := errors.AsType[*ConflictError](err); ok {
		conflict.Path = u.target.out
	}
	steps = u.dropEscaping(steps, notes)

	// A part is copied to a folder on another device than the stage, and needs its space there again.
	need, dirs := make(map[uint64]int64), make(map[uint64]string)
	for _, s := range steps {
		if s.writes() && s.isFile() && !u.target.made {
			if p, _ := u.target.Seek(s.At); !u.stage.isOn(p.Folder) {
				need[outdir.DeviceOf(p.Info)] += spaceFor(s.Entry, 0)
				dirs[outdir.DeviceOf(p.Info)] = p.Abs
			}
		}
	}
	for device, dir := range dirs {
		err = cmp.Or(err, checkSpace(dir, dir, need[device]))
	}
	return steps, err
}

// state implements view.
func (u *update) state(s Step) (state, error) {
	if x := u.base.Index; s.Held && x.Find(string(s.Path)) == x.entries[s.At] {
		return current, nil
	} else if s.Held { // another entry has taken its substitute
		return absent, nil
	}

	p, info, err := u.target.Find(s.At)
	switch {
	case u.target.absent || errors.Is(err, fs.ErrNotExist) || u.base.Index.isRespelled(s.At):
		return absent, nil
	case err != nil:
		return absent, u.target.failure(s.At, err)
	case info.IsDir() != s.isDir():
		return otherType, nil
	case s.isDir() || u.isCurrent(s, p, info):
		if s.isFile() && (u.modeOver(s, info.Mode().Perm())^info.Mode())&outdir.KeptModes != 0 {
			return otherMode, nil
		}
		return current, nil
	case u.stage.lists(s.At, p, u.buf):
		return outdated, nil
	}
	return edited, nil
}

// isCurrent reports whether a file or link has the content of its entry.
func (u *update) isCurrent(s Step, p outdir.Place, info fs.FileInfo) bool {
	if !s.isFile() {
		target, err := p.Readlink(p.Name)
		return err == nil && filepath.ToSlash(target) == string(s.Target)
	}

	// A file that was compared while the entry was received must still have the same size and time.
	if v, ok := u.same[string(s.Path)]; ok {
		return string(v.Path) == s.At && v.Resembles(info)
	}

	// Any other is compared with its part. Without a part, only two empty files are known to be equal.
	if !info.Mode().IsRegular() || info.Size() != s.Size || !u.staged[string(s.Path)] {
		return info.Mode().IsRegular() && info.Size() == 0 && s.Size == 0 && s.ID == 0
	}
	part, _, err := u.stage.openPart(s.Entry, 0)
	if err != nil {
		return false
	}
	defer part.Close()
	equal, _, _ := u.compare(p, part, s.Size, io.Discard)
	return equal == s.Size
}

// compare reads up to size bytes of r, for as long as the file at p has the same ones. It copies the equal bytes to w,
// and returns their number and the bytes that it has read from r beyond them, which lie in u.buf.
func (u *update) compare(p outdir.Place, r io.Reader, size int64, w io.Writer) (equal int64, beyond []byte, err error) {
	f, err := p.OpenRead()
	if err != nil {
		return 0, nil, nil
	}
	defer f.Close()
	for equal < size {
		n := min(compareSize, size-equal)
		theirs, ours := u.buf[:n], u.buf[n:2*n]
		if _, err := io.ReadFull(r, theirs); err != nil {
			return equal, nil, err
		}
		if _, err := io.ReadFull(f, ours); err != nil || !bytes.Equal(theirs, ours) {
			return equal, theirs, nil
		}
		w.Write(theirs)
		equal += n
	}
	return equal, nil, nil
}

// obstacle implements view.
func (u *update) obstacle(s Step, parent *assemble.Entry) string {
	p, info, _ := u.target.Find(s.At)
	exists, lone := info != nil && !u.target.absent, u.target.lone != ""
	switch {
	case exists && info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink|fs.ModeIrregular) != 0:
		return "it is a device, pipe or socket"
	case exists && info.IsDir() && (lone || (s.action == displace && outdir.DeviceOf(info) != outdir.DeviceOf(p.Info))):
		return "a folder has that name"
	case s.action == replace && lone && outdir.IsWritable(p):
		return "" // at worst it is overwritten
	case !outdir.IsWritable(p.At(".")) && !mayReopen(p.Info, parent):
		return "its folder is read-only, or on a read-only file system"
	case u.o.Existing == shelve && runtime.GOOS == "windows":
		return "" // a read-only file can be moved away
	case exists && s.action != keep && outdir.IsPinned(p, info):
		return "it is immutable, or belongs to another user"
	}
	return ""
}

// volume returns the rules for names on the volume of a path. It probes in the stage if that is on the same device, so
// that a kill leaves no stray file among the user's.
func (u *update) volume(at string) *naming.Volume {
	p, _ := u.target.Seek(at)
	device, dir := outdir.DeviceOf(p.Info), p.Abs
	if u.stage.isOn(p.Folder) {
		dir = u.stage.Top().Abs
	}
	if u.target.volumes[device] == nil {
		u.target.volumes[device] = cmp.Or(u.o.volume, naming.VolumeAt(dir))
	}
	return u.target.volumes[device]
}
