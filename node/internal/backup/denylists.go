package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/content/denylist"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// A backup has the blocks that the node's denylists deny, so it has the lists too. Otherwise a move or a restore would
// publish those blocks again.

// isDenylist reports whether a name with slashes is that of a list in a repo.
func isDenylist(name string) bool {
	below, ok := strings.CutPrefix(name, repodir.DenylistsFolder+"/")
	if !ok || !strings.EqualFold(path.Ext(name), ".deny") {
		return false
	}
	return fs.ValidPath(below) && filepath.IsLocal(filepath.FromSlash(below))
}

// writeDenylists adds the node's denylists to the backup's tar. A list from outside the repo's denylists folder gets a
// numbered name in repodir.ConfiguredDenylists.
func (r *run) writeDenylists() error {
	paths := make(map[string]string) // by the name in the tar; a configured list replaces its copy from an earlier move
	configured := 0
	for _, list := range r.Denylists {
		relative, _ := filepath.Rel(r.Dir, list)
		name := filepath.ToSlash(relative)
		if !isDenylist(name) {
			configured++
			name = fmt.Sprintf("%s/%04d.deny", repodir.ConfiguredDenylists, configured)
		}
		paths[name] = list
	}
	for _, name := range slices.Sorted(maps.Keys(paths)) {
		if err := r.writeFile(name, paths[name]); err != nil {
			return fmt.Errorf("copy a denylist: %w", err)
		}
	}
	return nil
}

// denylistsOf returns the names of the lists in the repo or backup in dir.
func denylistsOf(dir string) (names []string, err error) {
	lists, err := denylist.Files(denylist.Options{Folder: filepath.Join(dir, repodir.DenylistsFolder)})
	for _, list := range lists {
		relative, _ := filepath.Rel(dir, list) // it lies below
		names = append(names, filepath.ToSlash(relative))
	}
	return names, err
}

// pruneDenylists removes the lists that the repo no longer has. A tar from before format 3 has none, so it leaves
// the folder's lists alone.
func (u *update) pruneDenylists() error {
	if format, err := repodir.ReadVersion(u.dir); err != nil || format < repodir.Format {
		return err
	}
	names, err := denylistsOf(u.dir)
	for _, name := range names {
		if !slices.Contains(u.denylists, name) {
			err = errors.Join(err, outfile.Remove(u.path(name)))
		}
	}
	return err
}

// restoreDenylists adds the lists of an old repo to those of the target.
func (r *restore) restoreDenylists(old *oldRepo) error {
	names, err := denylistsOf(old.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if r.Dir == "" {
			r.skip("%s: the node has no repo folder", name)
			continue
		}
		list, err := os.ReadFile(filepath.Join(old.dir, filepath.FromSlash(name)))
		if err != nil {
			return err
		}
		if _, err := denylist.Check(bytes.NewReader(list)); err != nil { // the node would not start with it
			r.skip("%s: %v", name, err)
			continue
		}
		to, err := repodir.AddDenylist(filepath.Join(r.Dir, filepath.FromSlash(name)), "restored", list)
		if err != nil {
			return err
		}
		if to != "" {
			r.o.Note("restored the denylist " + to)
		}
	}
	return nil
}
