package crdt

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// List edits a list of values.
type List struct {
	tx *edit.Tx
	at *edit.Path
}

// List returns the list under key.
func (m Keys) List(key string) List { return List{m.tx, m.child(key, commit.List)} }

// Len returns the number of values.
func (l List) Len() int { return l.at.Known().Length }

// Make keeps the list in the document while it is empty, until it is removed.
func (l List) Make() { l.tx.Keep(l.at) }

// Insert inserts values at position pos.
func (l List) Insert(pos int, values ...any) {
	var data []byte
	for _, v := range values {
		var err error
		if data, err = commit.AppendValue(data, v); err != nil {
			l.tx.Fail("%w", err)
			return
		}
	}
	if len(values) > 0 {
		l.tx.Replace(l.at)
	}
	l.tx.Insert(l.at, pos, len(values), data)
}

// Delete deletes n values starting at pos.
func (l List) Delete(pos, n int) { l.tx.Delete(l.at, pos, n) }

// Values returns the list's values.
func (l List) Values() []any {
	before, _ := l.tx.Have(l.at).(*state.List)
	return state.Values(before.After(l.tx.Ops(l.at)))
}

// SpliceAt is [Text.SpliceAt] for a list.
func (l List) SpliceAt(version []commit.ID, splices ...Splice) {
	r := l.tx.Rebase(l.at, version)
	for _, s := range splices {
		r.Replace(s.Pos, len(s.OldValues), len(s.NewValues), func(pos int) { l.Insert(pos, s.NewValues...) })
	}
}

// ReplaceAt gives some elements other values, by their indexes in a version; an empty one means the present. Of concurrent
// replacements of one element only one shows, and a concurrent deletion removes none.
func (l List) ReplaceAt(version []commit.ID, values map[int]any) {
	var list []edit.Replacement
	for _, index := range slices.Sorted(maps.Keys(values)) {
		data, err := commit.AppendValue(nil, values[index])
		if err != nil {
			l.tx.Fail("%w", err)
			return
		}
		list = append(list, edit.Replacement{Index: index, Data: data})
	}
	l.tx.ReplaceAt(l.at, version, list)
}
