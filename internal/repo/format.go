package repo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// format is the latest layout. This program reads all earlier ones, and a repo keeps format 1 until Upgrade.
//
//	version         the format's number, as text
//	lock            held while a process owns the repo; its text is that process's id
//	key             the private key, libp2p's protobuf encoding, mode 0600
//	config.toml     settings of the command line program
//	blocks/         blockstore/disk
//	blocks/VERSION  the store's own format, then the fence: ", repo format 2"
//	state/          badger: roots and their kinds, documents, provider journal, peers
//	state.mark      the number of its last durable transaction
//	api.sock        control socket of a running daemon
//
// Format 2 has the files of format 1, but roots that builds of format 1 would collect, or blocks that they would publish. Those builds
// read the version file even before they call a daemon, so it says 1 while a daemon serves the repo,
// and after that daemon was killed. The fence keeps them out at those times: they cannot open the blocks.
const format = 2

const fencePrefix = ", repo format "

func versionPath(dir string) string { return filepath.Join(dir, "version") }
func fencePath(dir string) string   { return filepath.Join(dir, "blocks", "VERSION") }

// readVersion returns the number in the version file, or ErrNoRepo.
func readVersion(dir string) (int, error) {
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

func writeVersion(dir string, v int) error {
	return outfile.Write(versionPath(dir), fmt.Appendf(nil, "%d\n", v), outfile.Options{NewMode: 0o600})
}

// readFence returns the store's own text and the format that the fence names, 0 if there is none.
func readFence(dir string) (store string, fence int, err error) {
	text, err := os.ReadFile(fencePath(dir))
	store, number, _ := strings.Cut(strings.TrimSpace(string(text)), fencePrefix)
	fence, _ = strconv.Atoi(number)
	return store, fence, err
}

// Upgrade brings the repo to the latest format for good, and earlier builds refuse it. Call it with the block store
// open, before writing anything that those builds would mishandle. It replaces one file atomically; the version
// file follows at Close. Further calls cost nothing.
func (r *Repo) Upgrade() error {
	r.upgrading.Lock()
	defer r.upgrading.Unlock()
	if r.upgraded {
		return nil
	}
	store, fence, err := readFence(r.dir)
	switch {
	case errors.Is(err, fs.ErrNotExist): // the blocks are kept elsewhere
		err = raiseVersion(r.dir)
	case err == nil && fence < format:
		text := fmt.Appendf(nil, "%s%s%d\n", store, fencePrefix, format)
		err = outfile.Write(fencePath(r.dir), text, outfile.Options{NewMode: 0o600})
	}
	if err != nil {
		return fmt.Errorf("upgrade %s to format %d: %w", r.dir, format, err)
	}
	r.upgraded = true
	return nil
}

func raiseVersion(dir string) error {
	if v, err := readVersion(dir); err != nil || v >= format {
		return err
	}
	return writeVersion(dir, format)
}

// AdmitOldCommands lets commands of format 1 call the daemon that owns the repo in dir, until it closes
// the repo. It does nothing without the fence, and on a disk that takes no writes.
func AdmitOldCommands(dir string) {
	if _, fence, _ := readFence(dir); fence == format {
		_ = writeVersion(dir, 1) // otherwise those commands report a newer repo, which is true
	}
}

// dismissOldCommands undoes AdmitOldCommands.
func dismissOldCommands(dir string) {
	if _, fence, _ := readFence(dir); fence == format {
		_ = raiseVersion(dir) // otherwise the fence refuses them, in less clear words
	}
}
