package outfile

import (
	"encoding/binary"
	"io/fs"
	"os"
	"runtime"
	"slices"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

// The extended attributes in which Linux keeps ACLs.
const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"
)

// anyID leaves a file's owner or group as it is.
const anyID = -1

// Protection is a file's permissions, owner, group, ACL and extended attributes.
type Protection struct {
	Mode     fs.FileMode
	uid, gid int
	acl      []byte
	attrs    map[string][]byte // a value is nil if it could not be read
}

// ProtectionOf returns the protection of a file for its successor. Like a write, that drops setuid, capabilities and
// signatures of the old content.
func ProtectionOf(path string, info fs.FileInfo) Protection {
	p := Protection{Mode: info.Mode().Perm(), attrs: make(map[string][]byte)}
	p.uid, p.gid = idsOf(info)
	for _, name := range listAttrs(path) {
		if name == accessACL {
			p.acl = getAttr(path, name)
		} else if !slices.Contains([]string{"", "security.capability", "security.ima", "security.evm"}, name) {
			p.attrs[name] = getAttr(path, name)
		}
	}
	return p
}

// Inherited returns the protection that a folder gives to a new file of mode 0777, for a file that was made in the
// folder origin instead.
func Inherited(dir string, info, origin fs.FileInfo, umask fs.FileMode) Protection {
	p := Protection{Mode: fs.ModePerm &^ umask, uid: anyID, gid: anyID, acl: getAttr(dir, defaultACL)}
	if info.Mode()&fs.ModeSetgid != 0 || runtime.GOOS != "linux" {
		_, p.gid = idsOf(info)
	} else if origin.Mode()&fs.ModeSetgid != 0 {
		p.gid = os.Getegid()
	}
	// The ACL replaces the umask. Its entries are sorted by tag: owner 1, group 4, mask 16, others 32.
	const headerSize, entrySize = 4, 8
	shifts := map[uint16]int{1: 6, 4: 3, 16: 3, 32: 0}
	for i := headerSize; i+entrySize <= len(p.acl); i += entrySize {
		if shift, ok := shifts[binary.LittleEndian.Uint16(p.acl[i:])]; ok {
			p.Mode = p.Mode&^(7<<shift) | fs.FileMode(p.acl[i+2]&7)<<shift
		}
	}
	return p
}

// Apply gives f the protection, and reports whether this user could set all of it. Without the right group and ACL,
// the file's group gets no more access than others have.
func (p Protection) Apply(f *os.File) (whole bool, err error) {
	var uid, gid int
	if p.uid != anyID || p.gid != anyID {
		info, err := f.Stat()
		if err != nil {
			return false, err
		}
		uid, gid = idsOf(info)
	}

	// A refused step only makes the result incomplete. A full disk is an error.
	succeeds := func(failure error) bool {
		if errno.Is(failure, errno.DiskFull) {
			err = &fs.PathError{Op: "protect", Path: f.Name(), Err: failure}
		}
		return failure == nil
	}

	whole = p.uid == anyID || p.uid == uid || succeeds(f.Chown(p.uid, anyID))
	for name, value := range p.attrs {
		whole = value != nil && succeeds(setAttr(f, name, value)) && whole
	}

	// With another group or ACL, the group's bits would apply to other users than before. They are then cut down to the
	// bits that everybody has.
	sameGroup := p.gid == anyID || p.gid == gid || succeeds(f.Chown(anyID, p.gid))
	if sameACL := succeeds(setAttr(f, accessACL, p.acl)) || p.acl == nil; !sameGroup || !sameACL {
		p.Mode, whole = p.Mode&(0o707|p.Mode&7<<3), false
	}

	if failure := f.Chmod(p.Mode); err == nil && !Unsupported(failure) {
		err = failure
	}
	return whole, err
}
