package ui

import (
	"context"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

type pathList struct {
	Paths []string `json:"paths"`
}

// sensitive returns, for each file that share would warn about, its path or that of the folder that is the reason.
func sensitive(_ context.Context, files pathList) (pathList, error) {
	found := []string{}
	for _, path := range files.Paths {
		names := strings.Split(path, "/")
		for i, name := range names {
			if scan.IsSensitive(name, i < len(names)-1) {
				found = append(found, strings.Join(names[:i+1], "/"))
				break
			}
		}
	}
	return pathList{found}, nil
}

// zipNames gives each entry of a depth-first walk a path that no system takes for another's. It holds the
// entries from the root to the current one.
type zipNames []zipEntry

type zipEntry struct {
	path  string
	taken map[string]bool // its children, by nameKey
}

func newZipNames(root string) *zipNames { return &zipNames{{root, make(map[string]bool)}} }

// next returns the path in the archive for a path in the tree.
func (z *zipNames) next(path string) string {
	depth := strings.Count(path, "/")
	parent, given := (*z)[depth], path[strings.LastIndex(path, "/")+1:]
	if path == "" {
		return parent.path
	}
	name := given
	if plainName(name) != name || parent.taken[nameKey(name)] {
		name = extract.Substitute(given, 0)
	}
	// Starting at the count keeps a hostile folder that repeats one name from costing quadratic time.
	for attempt := len(parent.taken); parent.taken[nameKey(name)]; attempt++ {
		name = extract.Substitute(given, attempt)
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
	}, extract.Fold(strings.TrimRight(name, ". ")))
}
