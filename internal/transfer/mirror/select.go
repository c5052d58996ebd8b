package mirror

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/unixfs"
)

func (m *Mirror) wants(treePath string, t unixfs.Type) bool {
	return m.o.Wants == nil || m.o.Wants(treePath, t == unixfs.TypeDir)
}

// IsPartial reports whether the mirror takes only some entries of a version.
func (m *Mirror) IsPartial() bool { return m.o.Wants != nil }

// mayDelete reports whether the options let the mirror delete a path that the version lacks.
func (m *Mirror) mayDelete(at string) bool {
	e := cmp.Or(m.index.Entries[at], new(extract.Indexed))
	return !m.o.NoDelete && (e.Type == unixfs.TypeDir || m.wants(cmp.Or(e.TreePath, at), e.Type))
}

// narrow returns the wanted entries of a checked tree and the folders above them. It leaves out any entry that names a
// state folder, and gives the held entries their type from the index.
func (m *Mirror) narrow(tree []assemble.Entry, known *extract.Index, notes *extract.Result) (wanted []assemble.Entry) {
	state, _ := os.Lstat(m.state)

	// Going backwards, a folder comes after its entries. So it is known by then whether one of them needs the folder,
	// and the entries of a reserved folder are the last ones in wanted.
	needed := map[string]bool{"": true}
	for _, e := range slices.Backward(tree) {
		at := string(e.Path)
		if e.Held {
			e.Type = known.Find(at).Type
		} else if at != "" && m.isState(at, state) {
			notes.Reserved = append(notes.Reserved, at)
			for len(wanted) > 0 && strings.HasPrefix(string(wanted[len(wanted)-1].Path), at+"/") {
				wanted = wanted[:len(wanted)-1]
			}
			continue
		}
		if e.Held || needed[at] || m.wants(at, e.Type) {
			wanted = append(wanted, e)
			needed[path.Dir(at)] = true
		}
	}
	slices.Reverse(wanted)
	return wanted
}

// isState reports whether a path in the tree names a mirror's own folder, also by an alias such as P2PNOD~1.
func (m *Mirror) isState(treePath string, state fs.FileInfo) bool {
	dir, name := path.Split(treePath)
	if filename.Fold(name) == StateName {
		return true
	}
	if dir != "" || naming.WindowsRefuses(name) {
		return false
	}
	info, _ := os.Lstat(filepath.Join(m.dir, name))
	return os.SameFile(info, state)
}
