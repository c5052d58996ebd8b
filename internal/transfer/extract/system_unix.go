//go:build unix

package extract

import (
	"io/fs"
	"os"
	"syscall"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"golang.org/x/sys/unix"
)

// readFlags keep a pipe or terminal that has taken a file's place from having any effect.
const readFlags = syscall.O_NONBLOCK | syscall.O_NOCTTY | outfile.LargeFile

// keptModes are the permissions that a file can have or lack.
const keptModes = fs.ModePerm

func (f *folder) fd() int { return int(f.file.Fd()) }

func ownerOf(info fs.FileInfo) int     { return int(info.Sys().(*syscall.Stat_t).Uid) }
func deviceOf(info fs.FileInfo) uint64 { return uint64(info.Sys().(*syscall.Stat_t).Dev) }
func isOwn(info fs.FileInfo) bool      { return os.Geteuid() == 0 || os.Geteuid() == ownerOf(info) }
func isWritable(p place) bool          { return unix.Faccessat(p.fd(), p.name, unix.W_OK, 0) == nil }

// allocated returns the bytes that a file takes on disk.
func allocated(info fs.FileInfo) int64 { return int64(info.Sys().(*syscall.Stat_t).Blocks) * 512 }

// isPinned reports whether a file in a writable folder can be neither replaced nor overwritten.
func isPinned(p place, info fs.FileInfo) bool {
	err := unix.Access(p.path(), unix.W_OK)
	if err == unix.EPERM {
		return true
	}
	return err != nil && p.info.Mode()&fs.ModeSticky != 0 && !isOwn(info) && !isOwn(p.info)
}

// isHeld locks a stage until it is closed, or reports that another get has it. On a volume without locks none has.
func isHeld(f *folder) bool { return unix.Flock(f.fd(), unix.LOCK_EX|unix.LOCK_NB) == unix.EWOULDBLOCK }

// removeFolder removes an empty folder, and reports whether it did.
func removeFolder(p place) bool { return unix.Unlinkat(p.fd(), p.name, unix.AT_REMOVEDIR) == nil }

func rename(from, to place) error {
	return renameError(to, unix.Renameat(from.fd(), from.name, to.fd(), to.name))
}

func renameError(to place, err error) error {
	if err != nil {
		return &fs.PathError{Op: "rename", Path: to.path(), Err: err}
	}
	return nil
}

func claim(place) *os.File                      { return nil }
func openClaimed(path string) (*os.File, error) { return os.OpenFile(path, os.O_RDONLY|readFlags, 0) }
