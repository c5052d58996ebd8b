package mirror

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

const (
	// An atomic mirror keeps the shown version and the previous one. Up to lingeringMax others stay for lingerTime after
	// they were last shown, for the readers that are still in them.
	lingerTime   = 5 * time.Minute
	lingeringMax = 3
	// removedSuffix marks a version that is being removed. A reader that knows its path then misses all files, not some.
	removedSuffix = ".removed"
)

// prune removes the versions of an atomic mirror that are over, and lets at most so many linger. It reports whether one has
// gone. The next call retries a failure.
func (m *Mirror) prune(lingering int, notes *extract.Result) (removed bool) {
	if m.depot == nil {
		return false
	}
	for _, version := range m.retire(lingering) {
		removed = m.dismantle(version, notes) == nil || removed
	}
	if removed {
		_ = m.save() // else the next start reads the shared files again; see relink
	}
	return removed
}

// retire renames the versions that are over, out of a rollback's reach, and returns their new names.
func (m *Mirror) retire(lingering int) (retired []string) {
	d := m.depot
	unlock, err := d.lock()
	if err != nil {
		return nil
	}
	defer unlock()

	needed := []string{d.shown(), d.previous(), m.index.Snapshot}
	for _, version := range d.versions() {
		info, err := os.Lstat(d.manifestOf(version))
		switch {
		case slices.Contains(needed, version):
		case strings.HasSuffix(version, removedSuffix):
			retired = append(retired, version)
		case lingering > 0 && err == nil && time.Since(info.ModTime()).Abs() < lingerTime:
			lingering--
		case os.Rename(d.path(version), d.path(version+removedSuffix)) == nil:
			retired = append(retired, version+removedSuffix)
		}
	}
	slices.Reverse(retired) // the oldest first, so that the trash ends with the latest copy of a path
	return retired
}

// dismantle removes a version. The last link to each file goes to a shelf, as it does in an ordinary mirror.
func (m *Mirror) dismantle(version string, notes *extract.Result) error {
	var c outdir.Cursor
	if err := c.Start(m.depot.dir); err != nil {
		return err
	}
	defer c.Close()
	files, _ := m.depot.readManifest(version) // without it, each last link counts as the user's
	others := slices.DeleteFunc(m.depot.versions(), func(name string) bool { return name == version })
	buf := make([]byte, readSize)

	var remove func(at string) error
	remove = func(at string) error {
		p, info, err := c.Find(path.Join(version, at))
		if err = cmp.Or(err, m.fault()); err != nil {
			return err
		}
		isIn := func(other string) bool {
			there, err := os.Lstat(m.depot.path(other, at))
			return err == nil && os.SameFile(info, there)
		}
		unlink := func() error { return p.Remove(p.Name) }

		switch {
		case info.IsDir():
			_ = p.Chmod(p.Name, info.Mode()|0o700) // its use reports a failure
			for _, name := range outdir.NamesIn(p.Path(), 0) {
				if err := remove(path.Join(at, name)); err != nil {
					return err
				}
			}
			return unlink()
		case isIn(workName):
			return m.relink(at, info, unlink)
		case slices.ContainsFunc(others, isIn):
			return unlink()
		}
		v, listed := files[at]
		isOurs := listed && v.Sum != 0 && extract.Checksum(p, info, buf) == v.Sum
		return m.shelve(extract.Displaced{At: at, Place: p, Info: info, Edited: !isOurs}, notes)
	}

	if err := remove(""); err != nil {
		return err
	}
	_ = os.Remove(m.depot.manifestOf(version)) // a killed attempt has written none
	return nil
}

// displace is Base.Shelve. In an atomic mirror the versions still have the publisher's files, and dismantle shelves them.
func (m *Mirror) displace(file extract.Displaced, notes *extract.Result) error {
	if m.depot != nil && !file.Edited {
		return file.Place.Remove(file.Place.Name)
	}
	return m.shelve(file, notes)
}
