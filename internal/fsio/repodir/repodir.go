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
//   - Format 2 has the files of format 1, more kinds of root, and private blocks.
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

// ReadFormat returns the format of the repo in dir. A missing file counts for nothing.
func ReadFormat(dir string) (int, error) {
	version, err := ReadVersion(dir)
	if err != nil && !errors.Is(err, ErrNoRepo) {
		return 0, err
	}
	fenced, err := readFence(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return version, err
	}
	return max(version, fenced), nil
}

// readFence returns the format that the notes in blocks/VERSION give. A killed daemon of a release up to 0.6.0 leaves 1
// in the version file, and the true format only there:
//
//	p2pnode blocks 1, repo format 2                        format 2
//	p2pnode blocks 1; needs release 0.4.0, repo format 2   format 3
func readFence(dir string) (int, error) {
	text, err := os.ReadFile(filepath.Join(dir, "blocks", "VERSION"))
	rest, number, _ := strings.Cut(strings.TrimSpace(string(text)), ", repo format ")
	format, _ := strconv.Atoi(number)
	if strings.HasSuffix(rest, "; needs release 0.4.0") {
		return max(format, 3), err
	}
	return max(format, 1), err
}

// WriteFormat replaces the version file with one that says Format.
func WriteFormat(dir string) error {
	return outfile.Write(versionPath(dir), fmt.Appendln(nil, Format), outfile.Options{NewMode: 0o600})
}

// RaiseFormat makes sure that the repo in dir has Format. It replaces at most one file, atomically.
func RaiseFormat(dir string) error {
	if version, err := ReadVersion(dir); err != nil || version >= Format {
		return err
	}
	err := WriteFormat(dir)
	if format, _ := ReadFormat(dir); err != nil && format < Format {
		return err
	}
	return nil // a repo whose fence has the format must open on a full disk too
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
