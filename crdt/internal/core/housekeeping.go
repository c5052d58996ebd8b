package core

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// IsUpkeep reports whether a commit has edits that no user has made: see edit.Editor.Upkeep.
func (d *Doc) IsUpkeep(n int) bool {
	h := d.History
	undone := h.Undos[n]
	if len(undone) != 1 {
		return false
	}
	for slices.Equal(h.Undos[n], undone) {
		n = h.Graph.Parents(nil, n)[0]
	}
	if n != undone[0] {
		return false
	}
	edits, err := d.Edited(n)
	return err == nil && !edits
}

// IsHousekeeping reports whether commit n, with these operations, only prepares a compaction, and so changes nothing that
// a reader sees: it carries a trail, or erases deleted items. The operations decide, since any writer can forge a marker.
func (d *Doc) IsHousekeeping(n int, ops *commit.Ops) (bool, error) {
	isContent := func(o commit.Object) bool { return o.Parent >= 0 || o.Key != marker.Trail }
	if marker.Of(ops) == marker.Trail {
		return !slices.ContainsFunc(ops.Objects, isContent), nil
	}
	if !d.IsUpkeep(n) {
		return false, nil
	}
	return d.erasesOnly(n, ops)
}

// erasesOnly reports whether a commit only clears items that were deleted before it, and marks.
func (d *Doc) erasesOnly(n int, ops *commit.Ops) (bool, error) {
	var items [][]state.Name
	for op := range ops.All() {
		if op.Object < 0 {
			continue
		}
		if op.Code != commit.OpClear {
			return false, nil
		}
		if path := state.NamesOf(ops.Objects, op.Object); !slices.ContainsFunc(path, state.Name.HoldsMarks) {
			items = append(items, path)
		}
	}

	// Only a manager erases, and no other writer may cause a replay.
	if d.Rules.Role(d.History.AuthorOf(n)) < commit.Manage {
		return false, nil
	}
	if len(items) == 0 {
		return true, nil
	}

	past, err := d.Replay(d.History.Graph.Parents(nil, n))
	if err != nil {
		return false, err
	}
	wasShown := func(path []state.Name) bool {
		o := past.State.Root.Descend(path)
		return o.IsThere() && !o.IsDeleted(past.History)
	}
	return !slices.ContainsFunc(items, wasShown), nil
}
