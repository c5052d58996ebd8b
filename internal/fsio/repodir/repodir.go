// Package repodir knows a repo's folder from outside: how to recognise one, and which format it has. It opens no
// database, so the commands can use it beside a running daemon.
package repodir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// ErrNoRepo means that a folder has no version file.
var ErrNoRepo = errors.New("no repo")

// Format is the latest layout, and this program reads all earlier ones. files.go lists the files of a repo.
//
//   - Format 2 has the files of format 1, but roots that builds of format 1 would collect, or blocks that they would publish.
//   - Format 3 keeps its state in Pebble instead of badger. A repo moves to it when its state is first opened for writing.
const Format = 3

func versionPath(dir string) string { return filepath.Join(dir, "version") }

// ReadVersion returns the number in the version file, or ErrNoRepo.
func ReadVersion(dir string) (int, error) {
	text, err := os.ReadFile(versionPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("open %s: %w", dir, ErrNoRepo)
	}
	if err != nil {
		return 0, fmt.Errorf("read repo version: %w", err)
	}
	v, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return 0, fmt.Errorf("open %s: the version file holds no number, so the folder is damaged or not a p2pnode repo: %w", dir, err)
	}
	return v, nil
}

// ReadFormat returns the format of the repo in dir, by its version file and its fence. A missing file counts for nothing.
func ReadFormat(dir string) (int, error) {
	version, err := ReadVersion(dir)
	if err != nil && !errors.Is(err, ErrNoRepo) {
		return 0, err
	}
	fence, err := ReadFence(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	return max(version, fence.Format()), nil
}

// WriteVersion replaces the version file.
func WriteVersion(dir string, v int) error {
	return outfile.Write(versionPath(dir), fmt.Appendf(nil, "%d\n", v), outfile.Options{NewMode: 0o600})
}

// Holds reports whether dir is a repo, even a half-made one, a copy, or one of a newer release: it has a node's private
// key beside a version or lock file. Adding a folder skips such repos.
func Holds(dir string) bool {
	path := filepath.Join(dir, "key")
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > keyfile.SizeMax {
		return false
	}
	_, noVersion := os.Lstat(filepath.Join(dir, "version"))
	_, noLock := os.Lstat(filepath.Join(dir, "lock"))
	if noVersion != nil && noLock != nil {
		return false
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	_, err = crypto.UnmarshalPrivateKey(text)
	return err == nil
}
