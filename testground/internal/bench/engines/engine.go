package main

// An engine is an open database. Its commit is safe for concurrent use.
type engine interface {
	// commit makes all changes or none, and returns nil once they are durable.
	commit(changes []change) error
	// scan visits all entries.
	scan(visit func(key, value []byte)) error
	// purge is the engine's own way to remove deleted entries below secretPrefix from its files.
	purge() error
	close() error
}

// A change sets a key, or deletes it if the value is nil.
type change struct{ key, value []byte }

// The keys that purge covers. They sort between the other keys, so every table that spans those overlaps them.
const (
	secretPrefix = "keys/"
	secretEnd    = "keys0"
)
