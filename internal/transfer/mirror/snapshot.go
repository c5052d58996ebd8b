package mirror

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A manifest lists the files and links of a version by their paths, so that the user's edits can be told from them. The
// time of its file is when the version was last shown.
type manifest map[string]extract.Version

func (d *depot) manifestOf(version string) string {
	return d.path(StateName, fmt.Sprint("manifest-", numberOf(version)))
}

func (d *depot) readManifest(version string) (files manifest, _ error) {
	text, err := os.ReadFile(d.manifestOf(version))
	if err != nil {
		return nil, err
	}
	err = gob.NewDecoder(bytes.NewReader(text)).Decode(&files)
	return files, err
}

// checkIntact fails if a file of a version is missing, or was written to.
func (d *depot) checkIntact(version string) error {
	files, err := d.readManifest(version)
	if _, missing := os.Lstat(d.path(version)); err != nil || missing != nil {
		return cmp.Or(missing, err)
	}
	for at, v := range files {
		if info, err := os.Lstat(d.path(version, at)); err != nil || !v.Resembles(info) {
			return fmt.Errorf("%s was changed", d.path(version, at))
		}
	}
	return nil
}

// hasSnapshot reports whether an atomic mirror has made a version of root, and has its link.
func (m *Mirror) hasSnapshot(root cid.Cid) bool {
	return rootOf(m.index.Snapshot) == root.String() && m.depot.shown() != ""
}

// snapshotHas reports whether the newest version of an atomic mirror still has a path as the work folder has it.
func (m *Mirror) snapshotHas(at string) bool {
	ours, _ := os.Lstat(filepath.Join(m.dir, at))
	info, err := os.Lstat(m.depot.path(m.index.Snapshot, at))
	if err != nil || ours == nil {
		return false
	}
	return (info.IsDir() && ours.IsDir()) || extract.VersionOf("", ours, 0).Resembles(info)
}

// publish makes a version of the work folder, which holds root, and turns the link to it. The index names the version
// last, so that after a kill the next update does both again.
func (m *Mirror) publish(ctx context.Context, root cid.Cid) error {
	number := 1
	if all := m.depot.versions(); len(all) > 0 {
		number += numberOf(all[0])
	}
	version := fmt.Sprintf("%d-%s", number, root)
	if err := m.snapshot(ctx, version); err != nil {
		return fmt.Errorf("link the new version of %s: %w", m.depot.link, err)
	}

	unlock, err := m.depot.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if err := m.fault(); err != nil {
		return err
	}

	// The repair of a version must not undo its rollback.
	isRepair := rootOf(m.index.Snapshot) == root.String()
	if !isRepair || m.RolledBack() == "" {
		err = m.depot.turn(version)
	} else if m.depot.previous() == m.index.Snapshot {
		err = m.depot.setLink(m.depot.path(previousName), version)
	}
	if err != nil {
		return err
	}

	if err := m.fault(); err != nil {
		return err
	}
	m.index.Snapshot = version
	return m.save()
}

// snapshot durably makes a version with the indexed entries of the work folder, and its manifest.
func (m *Mirror) snapshot(ctx context.Context, version string) error {
	top, err := os.OpenRoot(m.depot.dir)
	if err != nil {
		return err
	}
	defer top.Close()
	if err := top.Mkdir(version, 0o700); err != nil {
		return err
	}

	files, folders := make(manifest), []string{"."}
	for _, at := range slices.Sorted(maps.Keys(m.index.Entries)) { // a folder precedes its entries
		if err := cmp.Or(context.Cause(ctx), m.fault()); err != nil {
			return err
		}

		e := m.index.Entries[at]
		info, err := os.Lstat(filepath.Join(m.dir, at))
		switch {
		case at == ".", err != nil && e.Cid == "": // the latter is none of this version's
			continue
		case err != nil:
		case e.Type == unixfs.TypeDir:
			folders = append(folders, at)
			err = top.Mkdir(path.Join(version, at), 0o700)
		default:
			files[at] = extract.VersionOf("", info, e.Version.Sum)
			err = m.relink(at, info, func() error { return top.Link(path.Join(workName, at), path.Join(version, at)) })
		}
		if err != nil {
			return err
		}
	}

	var text bytes.Buffer
	if err := cmp.Or(gob.NewEncoder(&text).Encode(files), finishFolders(top, version, folders)); err != nil {
		return err
	}
	return cmp.Or(outfile.Write(m.depot.manifestOf(version), text.Bytes(), outfile.Options{Mode: 0o600}), outfile.SyncDir(m.depot.dir))
}

// finishFolders gives the folders of a version the modes and times that they have in the work folder, and syncs them.
func finishFolders(top *os.Root, version string, folders []string) error {
	syncs := outfile.NewGroup()
	finish := func(at string) error {
		info, err := top.Lstat(path.Join(workName, at))
		if err != nil {
			return err
		}
		dir, err := top.Open(path.Join(version, at))
		if err != nil {
			return err
		}
		err = cmp.Or(top.Chtimes(path.Join(version, at), time.Time{}, info.ModTime()), dir.Chmod(info.Mode()))
		return cmp.Or(err, syncs.Add(dir, func(err error) error { return err }))
	}

	for _, at := range slices.Backward(folders) {
		if err := finish(at); err != nil {
			return errors.Join(err, syncs.Flush())
		}
	}
	return syncs.Flush()
}

// relink calls change, which adds or removes a hard link to the work folder's file at a path. That sets the file's change
// time, and would make the next scan read all of it, so the index gets the new time.
func (m *Mirror) relink(at string, before fs.FileInfo, change func() error) error {
	e := m.index.Entries[at]
	isSettled := e != nil && e.Version.Resembles(before) && e.Version.Changed == infile.ChangeTime(before).UnixNano()
	if err := change(); err != nil || !isSettled {
		return err
	}
	if after, err := os.Lstat(filepath.Join(m.dir, at)); err == nil && e.Version.Resembles(after) {
		e.Version.Changed = infile.ChangeTime(after).UnixNano()
	}
	return nil
}

// unshare replaces the files whose modes the steps change with copies, since the earlier versions must keep theirs.
func (m *Mirror) unshare(steps []extract.Step) error {
	for _, s := range steps {
		if !s.Chmods() {
			continue
		}
		if err := m.replaceWithCopy(filepath.Join(m.dir, s.At)); err != nil {
			return err
		}
	}
	return nil
}

func (m *Mirror) replaceWithCopy(name string) error {
	from, err := os.Open(name)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return err
	}

	temp := m.State("copy")
	_ = os.Remove(temp) // of a killed attempt
	defer os.Remove(temp)
	to, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err := cmp.Or(err, to.Chmod(info.Mode()), os.Chtimes(temp, time.Time{}, info.ModTime()), outfile.Sync(to), to.Close()); err != nil {
		return err
	}

	dir := filepath.Dir(name)
	if above, err := os.Lstat(dir); err == nil && above.Mode()&0o200 == 0 && os.Chmod(dir, above.Mode()|0o200) == nil {
		defer os.Chmod(dir, above.Mode())
	}
	return os.Rename(temp, name)
}
