//go:build unix

package outdir

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// readFlags keep a pipe or terminal that has taken a file's place from having any effect.
const readFlags = syscall.O_NONBLOCK | syscall.O_NOCTTY | outfile.LargeFile

// KeptModes are the permissions that a file can have or lack.
const KeptModes = fs.ModePerm

func (f *Folder) fd() int { return int(f.File.Fd()) }

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// DeviceOf identifies the volume of a file.
func DeviceOf(info fs.FileInfo) uint64 { return uint64(info.Sys().(*syscall.Stat_t).Dev) }

// IsOwn reports whether this process may change a file's mode.
func IsOwn(info fs.FileInfo) bool { return os.Geteuid() == 0 || os.Geteuid() == ownerOf(info) }

// SameOwner reports whether two files belong to one user.
func SameOwner(a, b fs.FileInfo) bool { return ownerOf(a) == ownerOf(b) }

// IsWritable reports whether this process may write to a place.
func IsWritable(p Place) bool { return unix.Faccessat(p.fd(), p.Name, unix.W_OK, 0) == nil }

// Allocated returns the bytes that a file takes on disk.
func Allocated(info fs.FileInfo) int64 { return int64(info.Sys().(*syscall.Stat_t).Blocks) * 512 }

// IsPinned reports whether a file in a writable folder can be neither replaced nor overwritten.
func IsPinned(p Place, info fs.FileInfo) bool {
	err := unix.Access(p.Path(), unix.W_OK)
	if err == unix.EPERM {
		return true
	}
	return err != nil && p.Info.Mode()&fs.ModeSticky != 0 && !IsOwn(info) && !IsOwn(p.Info)
}

// isHeld locks a folder until it is closed, or reports that another process has it. On a volume without locks none has.
func isHeld(f *Folder) bool { return unix.Flock(f.fd(), unix.LOCK_EX|unix.LOCK_NB) == unix.EWOULDBLOCK }

// RemoveFolder removes an empty folder, and reports whether it did.
func RemoveFolder(p Place) bool { return unix.Unlinkat(p.fd(), p.Name, unix.AT_REMOVEDIR) == nil }

// Rename moves a file, and replaces any at the new name.
func Rename(from, to Place) error {

	return renameError(to, unix.Renameat(from.fd(), from.Name, to.fd(), to.Name))
}

func renameError(to Place, err error) error {
	if err != nil {
		return &fs.PathError{Op: "rename", Path: to.Path(), Err: err}
	}
	return nil
}

// Claim returns nil. Only on Windows can another program prevent the removal of a file.
func Claim(Place) *os.File { return nil }

// OpenClaimed opens a file for reading.
func OpenClaimed(path string) (*os.File, error) { return os.OpenFile(path, os.O_RDONLY|readFlags, 0) }
