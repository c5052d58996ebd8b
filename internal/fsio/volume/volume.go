// Package volume provides file system operations that package os lacks:
// free space, fsync of data and directories, preallocation, and detection of disk-full and read-only errors.
//
// It knows no store format. Read volume.go first; the other files have the calls of each system. Package directio
// handles large writes.
//
// Invariant: data that was synced or written whole here survives a power loss, if the drive honours flushes. A failed
// fsync is never retried, because the state on disk is then unknown (Rebello et al., "Can Applications Recover from
// fsync Failures?", USENIX ATC 2020).
//
// Sources: fdatasync(2), fallocate(2), statfs(2); fcntl(2) of macOS for F_FULLFSYNC; FlushFileBuffers and
// GetDiskFreeSpaceExW of Windows.
package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// ErrFull means that there is not enough free space left.
var ErrFull = errors.New("not enough free space")

// CheckSpace fails with ErrFull unless need bytes are free where dir is.
func CheckSpace(dir string, need int64) error {
	free, _, err := Space(dir)
	if err != nil {
		return fmt.Errorf("check free space: %w", err)
	}
	if free < need {
		return fmt.Errorf("%w: %d bytes are free in %s, %d are needed", ErrFull, free, dir, need)
	}
	return nil
}

// Taken returns the disk usage in bytes of the files in a folder, without its subfolders. A sparse file takes
// less than its size, and a missing file or folder takes nothing.
func Taken(dir string) (int64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	sum := int64(0)
	for _, e := range entries {
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // removed meanwhile
		}
		if err != nil {
			return 0, err
		}
		if info.Mode().IsRegular() {
			sum += taken(info)
		}
	}
	return sum, nil
}

// SyncData makes the data and the size of f durable.
func SyncData(f *os.File) error { return outfile.SyncData(f) }

// SyncDir makes the names in dir durable. Windows cannot sync a folder, and NTFS journals its names.
func SyncDir(dir string) error { return outfile.SyncDir(dir) }

// WriteFile makes the file durable, whole or not at all.
func WriteFile(path string, data []byte) error {
	tmp := path + ".new"
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = outfile.Sync(f)
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = outfile.Rename(tmp, path)
	}
	if err != nil {
		outfile.Remove(tmp)
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// Reserve makes path a file of size bytes that are allocated on disk, so that removing it frees them.
func Reserve(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	err = allocate(f, size)
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		outfile.Remove(path)
	}
	return err
}

// IsHollow reports whether a file takes much less space than its size. A copy of a reserved file often does.
func IsHollow(path string) bool {
	info, err := os.Stat(path)
	return err == nil && taken(info) < info.Size()/2
}

// writeZeros is allocate where the system offers nothing better. It does not fill the disk in vain.
func writeZeros(f *os.File, size int64) error {
	if err := CheckSpace(filepath.Dir(f.Name()), size); errors.Is(err, ErrFull) {
		return err
	}
	zeros := make([]byte, 1<<20)
	for off := int64(0); off < size; off += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), size-off)], off); err != nil {
			return err
		}
	}
	return nil
}

// IsExhausted reports whether a call was refused for lack of file descriptors or memory, and may work later. A failed
// sync never counts, since the kernel may have dropped the pages.
func IsExhausted(err error) bool {
	call, ok := errors.AsType[*fs.PathError](err)
	if !ok || strings.HasSuffix(call.Op, "sync") {
		return false
	}
	return errno.Is(call, errno.Exhausted)
}
