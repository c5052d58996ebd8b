package extract

import (
	"cmp"
	"io/fs"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/unixfs"
)

// An Indexed is a file, folder or link that a Revision has written. Its caller stores it with package gob.
type Indexed struct {
	Cid      string // in binary; "" if the disk may differ, here or below
	TreePath string // if the name on disk is a substitute
	Type     unixfs.Type
	Version  Version     // without a path. Changed is 0 until a scan has found the sum with settled times.
	Mode     fs.FileMode // that the publisher has recorded, or 0
	Private  bool        // see assemble.Entry
	Sent     bool        // it is known not to be assemble.Entry.Unsent
}

// An Index is a read-only view of the entries that earlier revisions have written to a folder. The zero value has none.
type Index struct {
	entries     map[string]*Indexed // by path on disk
	substitutes map[string]string   // paths on disk, by path in the tree
	folds       map[string]bool     // of the paths on disk; nil until needed
	hasPrivate  bool
}

// NewIndex returns the view of entries, which are listed by path on disk. It is valid until they change.
func NewIndex(entries map[string]*Indexed) *Index {
	x := &Index{entries: entries, substitutes: make(map[string]string)}
	for at, e := range entries {
		if e.TreePath != "" {
			x.substitutes[e.TreePath] = at
		}
		x.hasPrivate = x.hasPrivate || e.Private
	}
	return x
}

// Find returns the entry of a path in the tree, or nil.
func (x *Index) Find(treePath string) *Indexed {
	at := cmp.Or(x.substitutes[treePath], treePath)
	if e := x.entries[at]; e != nil && cmp.Or(e.TreePath, at) == treePath {
		return e
	}
	return nil
}

// HasPrivate reports whether the node lacks the leaves of some file, because they are the user's own.
func (x *Index) HasPrivate() bool { return x.hasPrivate }

// isRespelled reports whether a path is new, and may lead to an indexed entry whose name differs in case or accents.
// That entry is about to be deleted, and so is no older copy.
func (x *Index) isRespelled(at string) bool {
	if len(x.entries) == 0 || x.entries[at] != nil {
		return false
	}
	if x.folds == nil {
		x.folds = make(map[string]bool)
		for at := range x.entries {
			x.folds[filename.Fold(at)] = true
		}
	}
	return x.folds[filename.Fold(at)]
}
