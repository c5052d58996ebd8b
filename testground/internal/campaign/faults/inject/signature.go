//go:build linux && (amd64 || arm64)

package inject

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// A request is a call that waits for its verdict: the kernel's struct seccomp_notif.
type request struct {
	id     uint64
	thread uint32
	_      uint32
	number int32
	_      uint32
	_      uint64
	args   [6]uint64
}

// A signature says what a system call does, and to which file. The path is empty if the thread has ended meanwhile,
// or if the arguments are invalid.
type signature func(r *request) (kind Kind, path string)

// signatures returns the table of calls, by number.
func signatures() map[int32]signature {
	table := map[int32]signature{
		unix.SYS_OPENAT:          func(r *request) (Kind, string) { return openKind(r.args[2]), r.pathAt(0) },
		unix.SYS_WRITE:           byDescriptor(Write, 0),
		unix.SYS_WRITEV:          byDescriptor(Write, 0),
		unix.SYS_PWRITE64:        byDescriptor(Write, 0),
		unix.SYS_PWRITEV:         byDescriptor(Write, 0),
		unix.SYS_PWRITEV2:        byDescriptor(Write, 0),
		unix.SYS_SENDFILE:        byDescriptor(Write, 0),
		unix.SYS_SPLICE:          byDescriptor(Write, 2),
		unix.SYS_COPY_FILE_RANGE: byDescriptor(Write, 2),
		unix.SYS_FSYNC:           byDescriptor(Sync, 0),
		unix.SYS_FDATASYNC:       byDescriptor(Sync, 0),
		unix.SYS_SYNCFS:          byDescriptor(Sync, 0),
		unix.SYS_SYNC_FILE_RANGE: byDescriptor(Write, 0), // it starts the writing, and promises nothing
		unix.SYS_MSYNC:           func(r *request) (Kind, string) { return Sync, r.mappedAt(r.args[0]) },
		unix.SYS_TRUNCATE:        byPath(Truncate, 0),
		unix.SYS_FTRUNCATE:       byDescriptor(Truncate, 0),
		unix.SYS_FALLOCATE:       byDescriptor(Allocate, 0),
		unix.SYS_MMAP:            byDescriptor(Map, 4),
		unix.SYS_RENAMEAT:        byPathAt(Rename, 2),
		unix.SYS_RENAMEAT2:       byPathAt(Rename, 2),
		unix.SYS_UNLINKAT:        byPathAt(Remove, 0),
		unix.SYS_MKDIRAT:         byPathAt(Mkdir, 0),
		unix.SYS_LINKAT:          byPathAt(Link, 2),
		unix.SYS_SYMLINKAT:       byPathAt(Link, 1),
	}
	maps.Copy(table, olderSignatures())
	return table
}

func openKind(flags uint64) Kind {
	if flags&unix.O_CREAT != 0 || flags&unix.O_TMPFILE == unix.O_TMPFILE {
		return Create
	}
	return Open
}

func byDescriptor(kind Kind, arg int) signature {
	return func(r *request) (Kind, string) { return kind, r.file(int32(r.args[arg])) }
}

func byPath(kind Kind, arg int) signature {
	return func(r *request) (Kind, string) { return kind, r.path(unix.AT_FDCWD, r.args[arg]) }
}

func byPathAt(kind Kind, arg int) signature {
	return func(r *request) (Kind, string) { return kind, r.pathAt(arg) }
}

// file returns the path of a descriptor.
func (r *request) file(fd int32) string {
	link := fmt.Sprintf("/proc/%d/fd/%d", r.thread, fd)
	if fd == unix.AT_FDCWD {
		link = fmt.Sprintf("/proc/%d/cwd", r.thread)
	}
	path, _ := os.Readlink(link)
	return path
}

// pathAt resolves two arguments: a folder's descriptor, and a name.
func (r *request) pathAt(arg int) string { return r.path(int32(r.args[arg]), r.args[arg+1]) }

// path reads a name from the caller's memory, and resolves it in a folder.
func (r *request) path(folder int32, address uint64) string {
	buffer := make([]byte, unix.PathMax)
	local := []unix.Iovec{{Base: &buffer[0], Len: unix.PathMax}}
	remote := []unix.RemoteIovec{{Base: uintptr(address), Len: unix.PathMax}}
	if _, err := unix.ProcessVMReadv(int(r.thread), local, remote, 0); err != nil {
		return ""
	}
	name, _, _ := bytes.Cut(buffer, []byte{0})
	if filepath.IsAbs(string(name)) {
		return filepath.Clean(string(name))
	}
	return filepath.Join(r.file(folder), string(name))
}

// mappedAt returns the path of the file that is mapped at an address.
func (r *request) mappedAt(address uint64) string {
	list, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", r.thread))
	for line := range strings.Lines(string(list)) {
		_, path, isFile := strings.Cut(line, " /")
		if !isFile {
			continue
		}
		var start, end uint64
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err == nil && start <= address && address < end {
			return "/" + strings.TrimSuffix(path, "\n")
		}
	}
	return ""
}
