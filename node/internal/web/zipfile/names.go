package zipfile

import (
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
)

// zipNames gives each entry of a depth-first walk a path that no system takes for another's. It holds the
// entries from the root to the current one.
type zipNames []zipEntry

type zipEntry struct {
	path  string
	taken map[string]bool // its children, by nameKey
}

func newZipNames(root string) *zipNames { return &zipNames{{root, make(map[string]bool)}} }

// next returns the path in the archive for a path in the tree. It replaces a name that Windows refuses.
func (z *zipNames) next(path string) string {
	depth := strings.Count(path, "/")
	parent, given := (*z)[depth], path[strings.LastIndex(path, "/")+1:]
	if path == "" {
		return parent.path
	}
	name := naming.FitWindows(given)
	if PlainName(given) != given || parent.taken[nameKey(name)] {
		name = naming.Substitute(given, 0)
	}
	// Starting at the count keeps a hostile folder that repeats one name from costing quadratic time.
	for attempt := len(parent.taken); parent.taken[nameKey(name)]; attempt++ {
		name = naming.Substitute(given, attempt)
	}
	parent.taken[nameKey(name)] = true
	path = parent.path + "/" + name
	*z = append((*z)[:depth+1], zipEntry{path, make(map[string]bool)})
	return path
}

// nameKey is equal for names that some file system, or an unpacker on Windows, turns into one.
func nameKey(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(`*?"<>|`, r) {
			return '_'
		}
		return r
	}, filename.Fold(strings.TrimRight(name, ". ")))
}

// PlainName turns a name that a stranger chose into one path element on every system.
func PlainName(name string) string {
	if strings.Trim(name, ". ") == "" {
		return "_"
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || strings.ContainsRune(`/\:`, r) {
			return '_'
		}
		return r
	}, name)
}
