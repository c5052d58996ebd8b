package scan

import (
	"path"
	"slices"
	"strings"
)

// At returns the node at a path below n, or nil.
func (n *Node) At(at string) *Node {
	for name := range strings.SplitSeq(at, "/") {
		n = n.Find(name)
	}
	return n
}

// Part returns a copy of the scan n that has only some paths, and the folders above them. It shares only the nodes that
// have a CID, so it may be packed during further scans.
func (n *Node) Part(paths []string) *Node { return n.part(".", paths) }

func (n *Node) part(at string, paths []string) *Node {
	if n.Cid != "" {
		return n
	}

	part := *n
	part.Entries = nil
	for _, e := range n.Entries {
		below := path.Join(at, e.Name)
		isInLine := func(other string) bool {
			return strings.HasPrefix(below+"/", other+"/") || strings.HasPrefix(other, below+"/")
		}
		if slices.ContainsFunc(paths, isInLine) {
			part.Entries = append(part.Entries, e.part(below, paths))
		}
	}
	return &part
}

// With returns a copy of the tree n that has e at a path, or nothing if e is nil. The folders above it must exist.
func (n *Node) With(at string, e *Node) *Node {
	name, below, isFolder := strings.Cut(at, "/")
	if isFolder {
		e = n.Find(name).With(below, e)
	}

	next := *n
	next.Cid = ""
	next.Entries = slices.Clone(n.Entries)
	next.set(name, e)
	return &next
}
