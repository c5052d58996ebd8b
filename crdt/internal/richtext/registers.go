package richtext

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// registerIn returns one register of a map of marks, which may be nil.
func registerIn(h *history.History, m *state.Object, id string) anchor.Register {
	o := m.Child(state.Name{Key: id, Kind: commit.Register})
	if !o.IsThere() {
		return anchor.Register{ID: id}
	}
	winner := o.Content.(*state.Register).Sorted(h)[0]
	return anchor.Register{ID: id, Value: winner.Value, Commit: winner.Commit}
}

// Registers returns the winning values in a map of marks, which may be nil.
func Registers(h *history.History, m *state.Object) (list []anchor.Register) {
	if m == nil {
		return nil
	}
	for _, o := range m.Children() {
		if o.Name.Kind == commit.Register {
			list = append(list, registerIn(h, m, o.Name.Key))
		}
	}
	return list
}

// Losers returns the values in a map of marks, which may be nil, that concurrent ones hide.
func Losers(h *history.History, m *state.Object) (list []anchor.Register) {
	if m == nil {
		return nil
	}
	for _, o := range m.Children() {
		if r, ok := o.Content.(*state.Register); ok && len(r.Dots) > 1 {
			for _, d := range r.Sorted(h)[1:] {
				list = append(list, anchor.Register{ID: o.Name.Key, Value: d.Value, Commit: d.Commit})
			}
		}
	}
	return list
}
