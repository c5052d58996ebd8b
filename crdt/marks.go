package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Marks is the formats of a text, which programs read and edit through package crdt/app. They are stored in a map of
// registers beside the text, and merge as such: see internal/richtext.
type Marks = marks.Set

// MarkedContent is Content with the Marks of each text. Edits must be sealed.
func (d *Doc) MarkedContent() []Delta { return contentOf(d.texts.Content, state.PackNothing) }

// MarkedDeltas is Deltas with the Marks of each text, and with a delta for each text whose marks alone may have changed.
// Edits must be sealed. After a call of Deltas, call MarkedContent first.
func (d *Doc) MarkedDeltas() []Delta { return deltasOf(d.texts.Deltas()) }

// SetEditor names the source of the edits, for an author that has several with undo histories of their own. An undo of one
// then leaves the formats of text that another has typed. The name is stored with each format, so it should be short.
func (tx *Tx) SetEditor(name string) {
	if !tx.inner().Detached() {
		tx.edits.Editor = name
	}
}

// FormatAt is SpliceAt, and also writes the difference between two sets of marks of the version after the splices. It
// must be the text's last edit in a Tx of [Doc.Transact].
func (t Text) FormatAt(version []commit.ID, old, new Marks, splices ...Splice) {
	richtext.Format(t.tx, t.at, version, old, new, convert(splices, func(s Splice) state.Splice { return state.Splice(s) }))
}
