package mirror

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/unixfs"
)

// readSize is how many bytes of a file a scan reads at once.
const readSize = 256 << 10

// A Scope limits a scan to some folders, which it is given by their absolute paths. The zero Scope has all.
type Scope struct {
	// MayDiffer is asked about every folder, before the scan looks into any.
	MayDiffer func(dir string) bool
	// Postpones is asked when the turn of a folder has come, and may leave it to a later scan.
	Postpones func(dir string) bool
}

// Scan notes local edits and deletions, and empties old trash. It reads a file only if its times do not show that it
// is unchanged.
func (m *Mirror) Scan(ctx context.Context, scope Scope) (done extract.Result, _ error) {
	m.shelving.Lock()
	defer m.shelving.Unlock()
	var c outdir.Cursor
	defer c.Close()
	if err := cmp.Or(m.check(), c.Start(m.dir)); err != nil {
		return done, err
	}

	buf := make([]byte, readSize)
	whole := true     // no folder was postponed
	var settled int64 // bytes that later scans need not read
	top := m.Dir()
	for dir, paths := range m.pathsIn(top, scope) {
		if scope.Postpones != nil && scope.Postpones(filepath.Join(top, dir)) {
			whole = false
			continue
		}
		for _, at := range paths {
			if ctx.Err() != nil {
				break
			}
			settled += m.compare(&c, at, buf)
			if m.depot != nil && !m.snapshotHas(at) {
				m.doubt(".")
			}
		}
	}

	if whole && settled > extract.RereadSizeMax {
		_ = m.save() // else the next start reads those files again
	}
	m.prune(lingeringMax, &done)
	m.expire(&done)
	m.trim(&done)
	return done, context.Cause(ctx)
}

// pathsIn returns the indexed paths that a scan covers, by their folders.
func (m *Mirror) pathsIn(top string, scope Scope) map[string][]string {
	chosen := make(map[string][]string)
	for at, e := range m.index.Entries {
		if e.Type == unixfs.TypeDir && (scope.MayDiffer == nil || scope.MayDiffer(filepath.Join(top, at))) {
			chosen[at] = nil
		}
	}
	for at, e := range m.index.Entries {
		if paths, ok := chosen[folderOf(at)]; ok && e.Cid != "" {
			chosen[folderOf(at)] = append(paths, at)
		}
	}
	return chosen
}

// folderOf is path.Dir for a clean relative path, and fast enough for a loop over the whole index.
func folderOf(at string) string {
	if i := strings.LastIndexByte(at, '/'); i > 0 {
		return at[:i]
	}
	return "."
}

// compare doubts a path that differs from its index entry. If it has read an unchanged file, it records the file's
// times so that later scans skip it, and returns the cost of that read in bytes.
func (m *Mirror) compare(c *outdir.Cursor, at string, buf []byte) (settled int64) {
	e := m.index.Entries[at]
	info, err := os.Lstat(m.dir + string(filepath.Separator) + at)
	switch {
	case err != nil || info.IsDir() != (e.Type == unixfs.TypeDir):
		m.doubt(at)
	case info.IsDir(), e.Version.Resembles(info) && e.Version.Changed == infile.ChangeTime(info).UnixNano():
	default:
		// A file that was changed just now could change again without getting other times.
		recent := infile.IsRecent(info)
		if p, err := c.Seek(at); err != nil || extract.Checksum(p, info, buf) != e.Version.Sum {
			m.doubt(at)
		} else if !recent {
			e.Version = extract.VersionOf("", info, e.Version.Sum)
			return min(info.Size(), extract.RereadSizeMax) + extract.ClusterSize
		}
	}
	return 0
}
