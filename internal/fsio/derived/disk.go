package derived

// A disk is the database behind the tables. As an interface it hides Pebble's generic types, which every package that
// can reach a DB would otherwise compile again.
type disk interface {
	entries

	// acquire keeps the disk open until release. The caller holds the DB's lock, and the disk is the DB's.
	acquire()
	release() error
	// close returns nil if all entries are in the files.
	close() error
	// abandon is close for a database whose files are about to be removed.
	abandon()
}

// entries reads and writes a disk.
type entries interface {
	// get returns the value of a key, or "".
	get(key string) (string, error)
	// write applies changes, whose keys get a prefix. An empty value deletes.
	write(prefix string, changes map[string]string) error
	// size estimates the bytes of the entries with a prefix.
	size(prefix string) uint64
	// snapshot returns the present entries with a prefix.
	snapshot(prefix string) (snapshot, error)
}

// A snapshot holds entries of one moment, until it is closed.
type snapshot interface {
	// visitAll visits the entries while visit returns true.
	visitAll(visit func(key, value string) bool) error
	close() error
}
