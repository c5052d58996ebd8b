package scan

import (
	"path"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

// companions returns the names of a file's database group, the database first: the file itself, and those members (the
// database and its journals) that exist in either version of the folder.
func companions(name string, n, last *Node) (names []string) {
	database, _ := filename.DatabaseOf(name)
	for _, suffix := range slices.Insert(filename.JournalSuffixes(), 0, "") {
		if other := database + suffix; other == name || n.Find(other) != nil || last.Find(other) != nil {
			names = append(names, other)
		}
	}
	return names
}

// isJournal reports whether the folder n has a file of that name, beside its database.
func (n *Node) isJournal(name string) bool {
	database, ok := filename.DatabaseOf(name)
	return ok && n.Find(database) != nil && n.Find(name) != nil && !n.Find(name).IsDir
}

// isDatabase reports whether a file has companions, or may get some at any moment.
func isDatabase(name string, n, last *Node) bool {
	return slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, path.Ext(name)) ||
		len(companions(name, n, last)) > 1 ||
		slices.ContainsFunc(filename.JournalSuffixes(), func(suffix string) bool { return n.hides(name + suffix) })
}

// A storeKind describes one kind of store: a folder, such as a git repository or a LevelDB database, whose files are
// only valid together.
type storeKind struct {
	markers []string // the names that each such folder has
	data    string   // space-separated patterns for the files and folders that a copy needs
}

func storeKinds() []storeKind {
	return []storeKind{
		{[]string{"HEAD", "objects", "refs"}, "HEAD objects refs packed-refs reftable shallow"},        // git
		{[]string{"CURRENT", "LOCK"}, "CURRENT MANIFEST-* [0-9]*.log *.ldb *.sst *.blob marker.*"},     // LevelDB, RocksDB and Pebble
		{[]string{"MANIFEST", "KEYREGISTRY"}, "MANIFEST KEYREGISTRY *.sst *.vlog *.mem"},               // Badger
		{[]string{"PG_VERSION"}, "PG_VERSION base global pg_wal pg_xlog pg_clog pg_*xact pg_tblspc"},   // PostgreSQL
		{[]string{"ibdata1"}, "ibdata* ib_logfile* #innodb_redo undo* *.ibd *.frm *.MY[DI] aria_log*"}, // MySQL and MariaDB
		{[]string{"WiredTiger"}, "WiredTiger* *.wt journal"},                                           // MongoDB
	}
}

// storeKindOf finds the kind of a folder by the names that it has.
func storeKindOf(has func(name string) bool) (_ storeKind, isStore bool) {
	lacks := func(name string) bool { return !has(name) }
	for _, kind := range storeKinds() {
		if !slices.ContainsFunc(kind.markers, lacks) {
			return kind, true
		}
	}
	return storeKind{}, false
}

// isStore reports whether n is a folder whose files all belong together. n may be nil.
func (n *Node) isStore() bool {
	_, isStore := storeKindOf(n.has)
	return isStore
}

// needs reports whether a copy of the store needs a path in it. Locks, temporary files and text logs are not needed.
func (k storeKind) needs(at string) bool {
	if matchesAny("*.lock tmp_* .* Thumbs.db desktop.ini", path.Base(at)) {
		return false
	}
	return slices.ContainsFunc(strings.Split(at, "/"), func(name string) bool { return matchesAny(k.data, name) })
}

func matchesAny(patterns, name string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // the patterns are valid
		return matches
	})
}

// revealsGroup reports whether a name helps to recognize a database or a store.
func revealsGroup(name string) bool {
	_, isJournal := filename.DatabaseOf(name)
	return isJournal || slices.ContainsFunc(storeKinds(), func(k storeKind) bool { return slices.Contains(k.markers, name) })
}
