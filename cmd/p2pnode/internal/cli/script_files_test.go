package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// checkRepoFiles fails if a script has left a file in a repo that is neither backed up nor derived. The scripts run
// every command, so a new kind of file cannot be forgotten by backup.
func checkRepoFiles(t *testing.T, work string) {
	scriptsOwn := []string{"own.key", "dotfiles/p2pnode.toml", "restored-swarm.key"} // an operator's files, which the scripts put there or restore
	_ = filepath.WalkDir(work, func(repo string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() || !repodir.Holds(repo) {
			return nil
		}
		return fs.WalkDir(os.DirFS(repo), ".", func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && repodir.ClassOf(name) == repodir.Unlisted && !slices.Contains(scriptsOwn, name) {
				t.Errorf("%s: add %s to repodir.Files", repo, name)
			}
			return nil
		})
	})
}
