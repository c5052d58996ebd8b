package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Delta is the change of one object. Objects of different kinds under one key have separate
// deltas, though readers see only one of them.
type Delta struct {
	Path   []string
	Kind   commit.Kind
	Change Change
	// Old and New are the values of a counter or register, as in View; nil if absent.
	Old, New any
	// Splices, applied in order, turn the old text or list into the new one.
	Splices []Splice
	// Added and Gone are elements of a set, sorted by their encoding.
	Added, Gone []any
	// Marks are all those of a text after the change. Only MarkedDeltas and MarkedContent set them.
	Marks Marks
}

// Change is the type of a [Delta].
type Change byte

// The types of change.
const (
	Made    Change = Change(state.Made)    // the object is new
	Changed Change = Change(state.Changed) // its content differs
	Removed Change = Change(state.Removed) // it no longer exists
)

// Splice replaces Old in a text, or OldValues in a list, with the new content at Pos. Pos takes
// the preceding splices into account.
type Splice struct {
	Pos                  int
	Old, New             string
	OldValues, NewValues []any
}

// Deltas returns the changes made by Apply and Update since the previous call, sorted by key
// and kind, maps before their content. The first call returns nothing and starts the tracking,
// which costs time and memory in proportion to the changes.
func (d *Doc) Deltas() []Delta { return deltasOf(d.core.State.Deltas()) }

// Content returns the deltas that turn an empty document into this one, in the order of Deltas.
func (d *Doc) Content() []Delta { return contentOf(d.core.State.Content, state.PackNothing) }

// Diff returns the changes since a version. It reads the later commits and the content they
// deleted. It replays the whole history if a writer was removed since, or if a counter,
// register, set or map has changed and the version is too old.
func (d *Doc) Diff(since ...commit.ID) ([]Delta, error) {
	deltas, err := d.core.Diff(since)
	return deltasOf(deltas), err
}

// Near reports whether Diff is cheap: few commits follow the version, and only the content they
// deleted must be read from older ones. It is false while edits are unsealed.
func (d *Doc) Near(since ...commit.ID) bool { return d.core.Near(since) }
