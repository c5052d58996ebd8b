package scan

import (
	"iter"
	"path"
	"slices"
	"strings"
)

// If two scans agree on a set of files, there was an instant between them at which all were as scanned. A copy from
// such an instant is like the state after a power loss, from which databases recover. So the files of a group (a
// database with its journals, or a store) are taken from one pair of scans, or all keep their last version.

// Group returns the paths that belong together with a path of the scan n: the store that holds it, or it and its
// companions. The root is ".".
func (n *Node) Group(at string, last *Node) (paths []string) {
	dir, rest := ".", at
	for !n.isStore() && !last.isStore() {
		name, below, isFolder := strings.Cut(rest, "/")
		if !isFolder {
			for _, name := range companions(name, n, last) {
				paths = append(paths, path.Join(dir, name))
			}
			return paths
		}
		dir, rest = path.Join(dir, name), below
		n, last = n.Find(name), last.Find(name)
	}
	return []string{dir}
}

// Rewritten yields the path and the node of each file of the scan n that replaces one of the last version.
func (n *Node) Rewritten(last *Node) iter.Seq2[string, *Node] {
	return func(yield func(string, *Node) bool) { rewritten(".", n, last, yield) }
}

func rewritten(at string, n, last *Node, yield func(string, *Node) bool) bool {
	switch {
	case n == last || last == nil || n.IsDir != last.IsDir:
		return true
	case !n.IsDir:
		return yield(at, n)
	}
	return !slices.ContainsFunc(n.Entries, func(e *Node) bool {
		was := last.Find(e.Name)
		return e != was && !rewritten(path.Join(at, e.Name), e, was, yield)
	})
}

// Restless returns the paths that are still changing: those at which the scan n differs both from an earlier scan and
// from the last version.
func (n *Node) Restless(earlier, last *Node) []string { return restless(".", n, earlier, last) }

func restless(at string, n, earlier, last *Node) (paths []string) {
	switch {
	case n == earlier || n == last:
		return nil
	case n == nil || earlier == nil || n.IsDir != earlier.IsDir:
		return []string{at}
	case !n.IsDir && !n.Stamp.matches(earlier.Stamp):
		return []string{at}
	}
	for _, name := range namesOf(n, earlier) {
		paths = append(paths, restless(path.Join(at, name), n.Find(name), earlier.Find(name), last.Find(name))...)
	}
	return paths
}

// Holding returns the scan n with the held paths reset to their last version. It returns last itself if nothing else
// differs.
func (n *Node) Holding(held map[string]bool, last *Node) *Node {
	if held["."] && last == nil {
		return &Node{Name: n.Name, IsDir: true}
	}
	return holding(".", n, last, held)
}

func holding(at string, n, last *Node, held map[string]bool) *Node {
	switch {
	case held[at]:
		return last
	case n == nil || n == last || !n.IsDir:
		return n
	}

	next := *n
	next.Entries = nil
	for _, name := range namesOf(n, last) {
		if e := holding(path.Join(at, name), n.Find(name), last.Find(name), held); e != nil {
			next.Entries = append(next.Entries, e)
		}
	}
	if !slices.Equal(next.names(), n.names()) {
		next.Stamp = Stamp{} // the next scan must list it
	}

	// If only held entries had changed, return last itself: callers recognize an unchanged tree by its pointer.
	if last != nil && last.IsDir && slices.Equal(next.Entries, last.Entries) && !slices.Equal(n.Entries, last.Entries) {
		return last
	}
	return &next
}

// namesOf returns the sorted names in either version of a folder. other may be nil.
func namesOf(n, other *Node) []string {
	names := n.names()
	if other != nil {
		names = append(names, other.names()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
