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

// Format is the latest layout. This program reads all earlier ones, and a repo keeps format 1 until Upgrade.
//
//	version         the format's number, as text
//	lock            held while a process owns the repo; its text is that process's id
//	key             the private key, libp2p's protobuf encoding, mode 0600
//	config.toml     settings of the command line program
//	blocks/         blockstore/disk
//	blocks/VERSION  the store's own format, then the fence: ", repo format 2"
//	state/          badger: roots and their kinds, documents, provider journal, peers
//	state.mark      the number of its last durable transaction
//	derived/        indexes of the state, which any build may ignore or delete
//	api.sock        control socket of a running daemon
//
// Format 2 has the files of format 1, but roots that builds of format 1 would collect, or blocks that they would publish. Those builds
// read the version file even before they call a daemon, so it says 1 while a daemon serves the repo,
// and after that daemon was killed. The fence keeps them out at those times: they cannot open the blocks.
const Format = 2

const fencePrefix = ", repo format "

func versionPath(dir string) string { return filepath.Join(dir, "version") }
func fencePath(dir string) string   { return filepath.Join(dir, "blocks", "VERSION") }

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

// WriteVersion replaces the version file.
func WriteVersion(dir string, v int) error {
	return outfile.Write(versionPath(dir), fmt.Appendf(nil, "%d\n", v), outfile.Options{NewMode: 0o600})
}

// ReadFence returns the store's own text and the format that the fence names, 0 if there is none.
func ReadFence(dir string) (store string, fence int, err error) {
	text, err := os.ReadFile(fencePath(dir))
	store, number, _ := strings.Cut(strings.TrimSpace(string(text)), fencePrefix)
	fence, _ = strconv.Atoi(number)
	return store, fence, err
}

func raiseVersion(dir string) error {
	if v, err := ReadVersion(dir); err != nil || v >= Format {
		return err
	}
	return WriteVersion(dir, Format)
}

// AdmitOldCommands lets commands of format 1 call the daemon that owns the repo in dir, until it closes
// the repo. It does nothing without the fence, and on a disk that takes no writes.
func AdmitOldCommands(dir string) {
	if _, fence, _ := ReadFence(dir); fence == Format {
		_ = WriteVersion(dir, 1) // otherwise those commands report a newer repo, which is true
	}
}

// DismissOldCommands undoes AdmitOldCommands.
func DismissOldCommands(dir string) {
	if _, fence, _ := ReadFence(dir); fence == Format {
		_ = raiseVersion(dir) // otherwise the fence refuses them, in less clear words
	}
}

// Upgrade marks the repo in dir with the latest format. It replaces one file atomically.
func Upgrade(dir string) error {
	store, fence, err := ReadFence(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist): // the blocks are kept elsewhere
		return raiseVersion(dir)
	case err == nil && fence < Format:
		text := fmt.Appendf(nil, "%s%s%d\n", store, fencePrefix, Format)
		return outfile.Write(fencePath(dir), text, outfile.Options{NewMode: 0o600})
	}
	return err
}

// Holds reports whether the folder dir is a repo, be it half made, a copy, or of a newer
// program: there is a private key of a node in it, beside a version or a lock. Adding
// a folder leaves these out.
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
