package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rope"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// View returns the document as plain values: string for a text, int64 for a counter,
// map[string]any for a map, a register's value, and []any for a list, a multi-value register or
// a set (sorted by encoding). If a key holds several kinds, View shows the one with the lowest
// [commit.Kind].
func (d *Doc) View() map[string]any { return d.core.State.View() }

// Get returns the part of View at path.
func (d *Doc) Get(path ...string) (v any, ok bool) { return d.core.State.Get(path...) }

// Unit is what a position in a text counts.
type Unit = rope.Unit

// The units.
const (
	Runes = rope.Runes // Unicode code points
	Bytes = rope.Bytes // UTF-8 bytes
	UTF16 = rope.UTF16 // UTF-16 code units, as in JavaScript
)

// Convert converts a position in the text at path from one unit to another. Without a text it returns 0.
func (d *Doc) Convert(pos int, from, to Unit, path ...string) int {
	o := d.core.State.Object(commit.Text, path)
	if o == nil || o.Name.Kind != commit.Text {
		return 0
	}
	return o.Content.(*state.Text).Convert(pos, from, to)
}

// Dump encodes the state for tests and comparisons: the same commits give the same bytes. Edits
// must be sealed.
func (d *Doc) Dump() []byte { return d.core.Dump() }

// Overhead returns about how many bytes the document's objects take in memory, besides their keys and values. Those
// take no more than in the commits. It costs no time.
func (d *Doc) Overhead() int { return d.core.State.Overhead() }
