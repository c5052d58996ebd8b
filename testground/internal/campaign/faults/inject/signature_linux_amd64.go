package inject

import "golang.org/x/sys/unix"

// olderSignatures returns the calls without a folder's descriptor, which C libraries still make.
func olderSignatures() map[int32]signature {
	return map[int32]signature{
		unix.SYS_OPEN:    func(r *request) (Kind, string) { return openKind(r.args[1]), r.path(unix.AT_FDCWD, r.args[0]) },
		unix.SYS_CREAT:   byPath(Create, 0),
		unix.SYS_RENAME:  byPath(Rename, 1),
		unix.SYS_UNLINK:  byPath(Remove, 0),
		unix.SYS_RMDIR:   byPath(Remove, 0),
		unix.SYS_MKDIR:   byPath(Mkdir, 0),
		unix.SYS_LINK:    byPath(Link, 1),
		unix.SYS_SYMLINK: byPath(Link, 1),
	}
}
