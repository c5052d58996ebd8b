package scan

import (
	"path"
	"slices"
	"strings"
)

// If two scans agree on a set of files, there was an instant between them at which all were as scanned. A copy from such
// an instant is what a power loss leaves, and databases recover from that. So files that belong together are taken from
// one pair of scans, or all keep their last version.

// journalSuffixes name the files that SQLite and DuckDB keep beside a database.
func journalSuffixes() []string { return []string{"-wal", "-shm", "-journal", ".wal"} }

// isStore reports whether n is a folder whose files all belong together. n may be nil.
func (n *Node) isStore() bool {
	lacks := func(name string) bool { return n.Find(name) == nil }
	return slices.ContainsFunc([][]string{
		{"HEAD", "objects", "refs"}, // git
		{"CURRENT", "LOCK"},         // LevelDB, RocksDB and Pebble
		{"MANIFEST", "KEYREGISTRY"}, // Badger
		{"PG_VERSION"},              // PostgreSQL
		{"ibdata1"},                 // MySQL and MariaDB
		{"WiredTiger"},              // MongoDB
	}, func(names []string) bool { return !slices.ContainsFunc(names, lacks) })
}

// companions returns the names in either version of a folder that belong together with a name, the database first.
func companions(name string, n, last *Node) (names []string) {
	database := name
	for _, suffix := range journalSuffixes() {
		if stem, ok := strings.CutSuffix(name, suffix); ok {
			database = stem
		}
	}
	for _, suffix := range slices.Insert(journalSuffixes(), 0, "") {
		if other := database + suffix; other == name || n.Find(other) != nil || last.Find(other) != nil {
			names = append(names, other)
		}
	}
	return names
}

// isJournal reports whether the folder n has a file of that name, beside its database.
func (n *Node) isJournal(name string) bool {
	return slices.ContainsFunc(journalSuffixes(), func(suffix string) bool {
		database, ok := strings.CutSuffix(name, suffix)
		return ok && n.Find(database) != nil && n.Find(name) != nil && !n.Find(name).IsDir
	})
}

// isDatabase reports whether a file has companions, or may get some at any moment.
func isDatabase(name string, n, last *Node) bool {
	return slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, path.Ext(name)) || len(companions(name, n, last)) > 1
}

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

// Restless returns the paths at which the scan n differs both from an earlier scan and from the last version.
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

// Holding returns the scan n with some paths as they are in the last version. It is last itself if nothing else differs.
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
	calm := *n
	calm.Entries = nil
	for _, name := range namesOf(n, last) {
		if e := holding(path.Join(at, name), n.Find(name), last.Find(name), held); e != nil {
			calm.Entries = append(calm.Entries, e)
		}
	}
	if !slices.Equal(calm.names(), n.names()) {
		calm.Stamp = Stamp{} // the next scan must list it
	}
	if last != nil && last.IsDir && slices.Equal(calm.Entries, last.Entries) && !slices.Equal(n.Entries, last.Entries) {
		return last
	}
	return &calm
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
