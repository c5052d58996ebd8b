package crdt

import "github.com/p2pnode/p2pnode/crdt/commit"

// Keys edits a map and returns editors for the objects under its keys.
//
// A key holds one kind at a time. A write (Set, Insert, Add, Make) replaces the other kinds under its key and the keys
// above, so readers see the written value. Reading, deleting and removing elements replace nothing.
type Keys struct {
	tx *Tx
	at *path
}

func (m Keys) child(key string, k commit.Kind) *path { return m.tx.path(m.at, name{key, k}) }

// Map returns the map under key.
func (m Keys) Map(key string) Keys { return Keys{m.tx, m.child(key, commit.Map)} }

// Set sets the register under key to nil, a bool, int, int64, float64, string or []byte; in a
// private document also to a [commit.Blob].
func (m Keys) Set(key string, v any) { m.Register(key).Set(v) }

// Make creates the map, even if it stays empty.
func (m Keys) Make() {
	if m.at != nil { // the document is there
		m.tx.replace(m.at)
		m.tx.add(m.at, commit.Op{Code: commit.OpMake})
	}
}

// Remove removes everything under key. Concurrent changes to it survive.
func (m Keys) Remove(key string) {
	if m.tx.detached() {
		return
	}
	o := m.tx.find(m.at)
	for k := commit.Map; k <= lastKind; k++ {
		n := name{key, k}
		p := (*m.tx.below(m.at))[n]
		edited := p != nil && p.edited
		if edited || (o != nil && o.content.(*mapping).get(n) != nil) {
			m.tx.clear(m.child(key, k))
		}
	}
}
