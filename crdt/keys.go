package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Keys edits a map and returns editors for the objects under its keys.
//
// A key holds one kind at a time. A write (Set, Insert, Add, Make) replaces the other kinds under its key and the keys
// above, so readers see the written value. Reading, deleting and removing elements replace nothing.
type Keys struct {
	tx *edit.Tx
	at *edit.Path
}

func (m Keys) child(key string, k commit.Kind) *edit.Path {
	return m.tx.Path(m.at, state.Name{Key: key, Kind: k})
}

// Map returns the map under key.
func (m Keys) Map(key string) Keys { return Keys{m.tx, m.child(key, commit.Map)} }

// Set sets the register under key to nil, a bool, int, int64, float64, string or []byte; in a
// private document also to a [commit.Blob].
func (m Keys) Set(key string, v any) { m.Register(key).Set(v) }

// Make creates the map, even if it stays empty.
func (m Keys) Make() {
	if m.at != nil { // the document is there
		m.tx.Replace(m.at)
		m.tx.Add(m.at, commit.Op{Code: commit.OpMake})
	}
}

// Remove removes everything under key. Concurrent changes to it survive.
func (m Keys) Remove(key string) { m.tx.Remove(m.at, key) }

// Kind returns the kind that readers would see under a key after the edits so far. ok is false if
// they would see nothing.
func (m Keys) Kind(key string) (kind commit.Kind, ok bool) {
	if m.tx.Detached() {
		return 0, false
	}
	for k := commit.Map; k <= state.LastKind; k++ {
		if m.tx.Holds(m.at, state.Name{Key: key, Kind: k}) {
			return k, true
		}
	}
	return 0, false
}
