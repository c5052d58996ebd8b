package disk

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// version is the whole content of the VERSION file.
const version = "p2pnode blocks 1\n"

// openLayout checks the version and creates missing folders and files.
func (s *Store) openLayout() error {
	if !s.readOnly {
		err := s.makeLayout()
		if volume.IsReadOnly(err) {
			s.opts.Logger.Warn("file system is read-only; opening the store read-only", "dir", s.dir)
			s.readOnly = true
		} else if err != nil {
			return err
		}
	}
	return s.checkVersion()
}

func (s *Store) checkVersion() error {
	got, err := os.ReadFile(s.versionPath())
	if err != nil {
		return cmp.Or(checkLink(s.dir), fmt.Errorf("read version: %w", err))
	}
	// The store's owner may append a note after a comma or a semicolon, which keeps out builds that predate that note.
	format := string(got)
	if note := strings.IndexAny(format, ",;"); note >= 0 {
		format = format[:note] + "\n"
	}
	if format != version {
		return fmt.Errorf("%w: found %.40q, this build supports %q", ErrVersion, got, version)
	}
	return nil
}

func (s *Store) makeLayout() error {
	for _, d := range []string{s.dir, s.segmentsDir(), s.indexDir(), s.quarantineDir()} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return cmp.Or(checkLink(d), err)
		}
	}
	probe, err := os.CreateTemp(s.dir, "probe-*") // existing directories prove nothing
	if err != nil && !volume.IsFull(err) {
		return err
	}
	if err == nil {
		probe.Close()
		outfile.Remove(probe.Name())
	}
	if _, err := os.Stat(s.versionPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.created = true
	return volume.WriteFile(s.versionPath(), []byte(version))
}

// cleanChecked ends the file clean if every compaction of the index was checked. Releases that wrote none may have
// lost a table unnoticed.
const cleanChecked = 1

// writeClean records that the store was closed with its index in the state st. If the next Open finds another
// state, the index has lost something. A full disk only costs the next Open a listing.
func writeClean(path string, st index.State) error {
	err := volume.WriteFile(path, append(st.Encode(), cleanChecked))
	if volume.IsFull(err) {
		return nil
	}
	return err
}

// shutdown is how the store was last closed, according to the file clean.
type shutdown int

const (
	unchecked shutdown = iota // the store was killed, or closed by an earlier release
	clean                     // it was closed with this index
	outdated                  // it was closed with another, as while the disk of this one was missing
)

func readClean(path string, st index.State) shutdown {
	got, err := os.ReadFile(path)
	rest, same := bytes.CutPrefix(got, st.Encode())
	switch {
	case err != nil:
		return unchecked
	case !same:
		return outdated
	case bytes.Equal(rest, []byte{cleanChecked}):
		return clean
	}
	return unchecked
}
