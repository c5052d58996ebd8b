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
	if r.Format < repodir.Format {
		return nil
	}
	names, err := looseFiles(r.Dir)
	if err != nil {
		return err
	}
	return r.writeFiles(r.Dir, names...)
}

// restoreLooseFiles restores the credentials of the node with its key, and the other files with its settings.
func (r *restore) restoreLooseFiles(old *oldRepo) error {
	if !r.o.Key && !r.o.Settings {
		return nil
	}
	names, err := looseFiles(old.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		wanted := r.o.Settings
		if strings.HasPrefix(name, repodir.TokenName) || strings.HasPrefix(name, "key.old-") {
			wanted = r.o.Key
		}
		if !wanted {
			continue
		}
		if err := r.restoreFile(old, name, keyfile.ReplaceFile); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
