package filename

import "strings"

// JournalSuffixes name the files that SQLite and DuckDB keep beside a database.
func JournalSuffixes() []string { return []string{"-wal", "-shm", "-journal", ".wal"} }

// DatabaseOf returns the name of the database to which a file belongs, if its name is that of a journal.
func DatabaseOf(name string) (database string, isJournal bool) {
	for _, suffix := range JournalSuffixes() {
		if stem, ok := strings.CutSuffix(name, suffix); ok {
			return stem, true
		}
	}
	return name, false
}
