package extract

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/assemble"
	"github.com/p2pnode/p2pnode/internal/outfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

// target is where the files of a tree go, and where their older copies are.
type target struct {
	root *os.Root
	dir  string // of root; absolute
	lone string // the name of a single file in root; "" for a folder
}

// HasOlder reports whether out may hold an older copy of a download: it is a file, or a folder, that is not empty.
func HasOlder(out string) bool {
	info, err := os.Stat(out)
	if err != nil || !info.IsDir() {
		return err == nil && info.Mode().IsRegular() && info.Size() > 0
	}
	dir, err := os.Open(out)
	if err != nil {
		return false
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(1)
	return len(names) > 0
}

// openTarget opens the folder path, or with lone the folder of the file that path leads to.
func openTarget(path string, lone bool) (t target, err error) {
	if lone {
		if path, err = outfile.Follow(path); err != nil {
			return t, err
		}
		path, t.lone = filepath.Dir(path), filepath.Base(path)
	}
	if t.dir, err = realPath(path); err == nil {
		t.root, err = os.OpenRoot(t.dir)
	}
	return t, err
}

// realPath returns an absolute path without links. Links go first, since ".." leads up from a link's target.
func realPath(path string) (string, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil || filepath.IsAbs(path) {
		return path, err
	}
	here, err := os.Getwd()
	if err == nil {
		here, err = filepath.EvalSymlinks(here)
	}
	return filepath.Join(here, path), err
}

// older opens the regular file that an entry would replace.
func (t target) older(e assemble.Entry) (_ assemble.Offer, _ fs.FileInfo, ok bool) {
	name := t.lone
	if name == "" {
		name = filepath.FromSlash(string(e.Path))
	}
	info, err := t.root.Lstat(name)
	if err != nil || !info.Mode().IsRegular() {
		return assemble.Offer{}, nil, false
	}
	f, err := t.root.OpenFile(name, os.O_RDONLY|readFlags, 0)
	return assemble.Offer{ID: e.ID, Path: []byte(filepath.Join(t.dir, name)), File: f}, info, err == nil
}

// reuse offers the older copies of files. It calls found for each, with whether it has the entry's bytes.
func (t target) reuse(ctx context.Context, node assemble.Node, files []assemble.Entry, toRepo bool, found func(e assemble.Entry, old fs.FileInfo, same bool)) error {
	for batch := range slices.Chunk(files, assemble.OffersMax) {
		var (
			offers  []assemble.Offer
			entries []assemble.Entry
			infos   []fs.FileInfo
		)
		for _, e := range batch {
			if o, info, ok := t.older(e); ok {
				offers, entries, infos = append(offers, o), append(entries, e), append(infos, info)
			}
		}
		if len(offers) == 0 {
			continue
		}
		same, err := node.Reuse(ctx, offers, toRepo)
		if closeAll(offers); err != nil {
			return err
		}
		for i, e := range entries {
			found(e, infos[i], same[i])
		}
	}
	return nil
}

func closeAll(offers []assemble.Offer) {
	for _, o := range offers {
		o.File.Close() // nothing was written through it
	}
}

// Prefetch prepares To for an older copy at out. It has the node copy the matching leaves into its repo and fetch the
// rest, so that nothing is replaced before everything has arrived. It reports whether there was such a copy. round
// is the first of the node's plan, and name is Options.Name.
func Prefetch(ctx context.Context, out, name string, node assemble.Node, round assemble.Round) (fetched bool, err error) {
	lone := round.Root.Type != unixfs.TypeDir
	if info, err := os.Stat(out); lone && err == nil && info.IsDir() {
		if CheckName(name) != nil {
			return false, nil // To reports it
		}
		if out = filepath.Join(out, Fit(out, name)); isLink(out) {
			return false, nil
		}
	}
	t, err := openTarget(out, lone)
	if err != nil {
		return false, nil // To reports it
	}
	defer t.root.Close()
	for {
		err = t.reuse(ctx, node, round.Files, true, func(assemble.Entry, fs.FileInfo, bool) { fetched = true })
		if err != nil || round.Final {
			break
		}
		if round, err = node.Plan(ctx); err != nil {
			break
		}
	}
	if err == nil && fetched {
		_, err = node.Fetch(ctx)
	}
	return fetched, err
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}
