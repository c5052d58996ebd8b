package live

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// A rollback of the repo takes the node's record of a share's exclusions back, while the folder keeps its later files.
// So the publisher saves copies of that record where no backup has them.

// CopyFolders returns the usual PublishOptions.CopyFolders. The copy in the user's cache outlives the repo's folder.
// The one in the repo serves accounts without a lasting cache, and outlives a backup that is copied over it.
func CopyFolders(repo string) []string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return []string{repo}
	}
	return []string{repo, filepath.Join(cache, "p2pnode-exclusions")}
}

// copyIn returns the path of the copy in a folder. It is named by the share's key, which stays when the share moves.
func (p *Publisher) copyIn(dir string) string {
	key := cmp.Or(p.share.Cid, keyOf(p.o.Ticket))
	return filepath.Join(dir, indexPrefix+key+".exclusions")
}

// recallCopies adds the exclusions of the copies to those that the node has recorded.
func (p *Publisher) recallCopies(s *ignore.Standing) error {
	recorded := s.Text()
	for _, dir := range p.o.CopyFolders {
		text, err := os.ReadFile(p.copyIn(dir))
		if err != nil {
			continue // this account has no copy
		}
		saved, err := ignore.ParseStanding(string(text))
		if err != nil {
			return fmt.Errorf("read the exclusions in %s: %w; upgrade p2pnode, or replace them with --reset-excludes", p.copyIn(dir), err)
		}
		s.Tighten(saved)
	}

	if s.Text() != recorded {
		p.warn("the repo has other exclusions than the last run had, as after a rollback, so both apply; to replace them, use --reset-excludes")
	}
	return nil
}

// checkRestored refuses to continue a restored share whose later exclusions this machine cannot know. No scan can tell a
// file that was excluded since from one that is just new.
func (p *Publisher) checkRestored(s *ignore.Standing) error {
	hasCopy := slices.ContainsFunc(p.o.CopyFolders, func(dir string) bool {
		_, err := os.Stat(p.copyIn(dir))
		return err == nil
	})
	if !p.share.Restored || hasCopy {
		return nil
	}
	return &control.Error{Code: control.CodeAuth,
		Message: fmt.Sprintf("share %s: it comes from a backup, which cannot know what you have excluded since", p.share.Live),
		Hint: "run share --live on the folder once with " + strings.TrimSpace("--reset-excludes "+s.Flags()) +
			", and with each later --exclude and --gitignore; add --remember if the folder is remembered"}
}

// saveCopies replaces the copies, and warns if exclusions are left without one. Even an empty one is of use to checkRestored.
func (p *Publisher) saveCopies(text string) {
	var failures []error
	for _, dir := range p.o.CopyFolders {
		err := os.MkdirAll(dir, 0o700)
		if err == nil {
			err = outfile.Write(p.copyIn(dir), []byte(text), outfile.Options{Mode: 0o600, FolderOwner: true})
		}
		if err != nil {
			failures = append(failures, err)
		}
	}
	isEmpty := text == new(ignore.Standing).Text()
	if len(failures) > 0 && len(failures) == len(p.o.CopyFolders) && !isEmpty {
		p.warn("cannot save a copy of the exclusions, so repeat them after a rollback of the repo: %v", errors.Join(failures...))
	}
}
