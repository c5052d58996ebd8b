package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// isLoose reports whether a file at the top of a repo is backed up as it is: the API's token, replaced keys and
// settings, and the operator's own files, such as a private network's key. The others have steps of their own.
func isLoose(name string) bool {
	ownStep := slices.Contains([]string{"version", "key", "config.toml", "state", "state" + repo.MarkSuffix, "blocks", repodir.DenylistsFolder}, name)
	return isPlainName(name) && !ownStep && repodir.ClassOf(name) != repodir.Derived
}

// looseFiles returns the names of the loose files in dir. A file above fileSizeMax is no setting, and is left out.
func looseFiles(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		info, err := os.Stat(filepath.Join(dir, e.Name())) // a link may lead to a secret that is mounted elsewhere
		if err == nil && info.Mode().IsRegular() && info.Size() <= fileSizeMax && isLoose(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (r *run) writeLooseFiles() error {
	names, err := looseFiles(r.Dir)
	if err != nil {
		return err
	}
	if r.outsidePSK() != nil {
		names = slices.DeleteFunc(names, func(name string) bool { return name == repodir.PSKCopyName })
	}
	return r.writeFiles(r.Dir, names...)
}

// isCredential reports whether a loose file is restored with the node's key.
func isCredential(name string) bool {
	return strings.HasPrefix(name, repodir.TokenName) || strings.HasPrefix(name, "key.old-")
}

// isSetting reports whether a loose file is restored with the settings.
func isSetting(name string) bool { return !isCredential(name) && name != repodir.PSKCopyName }

func (r *restore) restoreLooseFiles(old *oldRepo, wanted func(name string) bool) error {
	names, err := looseFiles(old.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !wanted(name) {
			continue
		}
		if err := r.restoreFile(old, name, keyfile.ReplaceFile); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
