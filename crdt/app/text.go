package app

import (
	"encoding/json"
	"reflect"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Counter is an integer whose concurrent changes add up. Of concurrent changes to a plain integer, one wins.
//
// At run time, "type Score Counter" is the same as "type Score int64", and so is a plain integer. Declare an alias,
// "type Score = Counter", or tag the field `doc:",counter"`.
type Counter int64

// Unit is a unit of positions in a text.
type Unit string

// The units.
const (
	Runes Unit = Unit(docvalue.Runes) // Unicode code points
	UTF16 Unit = Unit(docvalue.UTF16) // UTF-16 code units, as in JavaScript, Java and LSP
	Bytes Unit = Unit(docvalue.Bytes) // of UTF-8, as in Go
)

// Offset is a position or length in a text, in every unit.
type Offset struct {
	Runes int `json:"runes"`
	UTF16 int `json:"utf16"`
	Bytes int `json:"bytes"`
}

// Text is a string that members edit concurrently. The zero value is empty, and a copy is independent of its original.
//
// A method that fails changes nothing. The error is [ErrPosition] for a position that is out of range or inside a code
// point, and [ErrValue] for a string that is not UTF-8.
type Text struct {
	node    *docvalue.Node
	formats *Formats // see RichText, to which a Text converts
}

// NewText returns a text with the content s.
func NewText(s string) (t Text) {
	t.Set(s)
	return t
}

func (Text) describe() (docvalue.Type, reflect.Type) { return docvalue.Text, nil }
func (t Text) stored() (*docvalue.Node, bool)        { return t.node, true }

func (t *Text) bind(n *docvalue.Node, c *codec) { *t = Text{n, c.formats} }

// String returns the content.
func (t Text) String() string { return t.node.String() }

// MarshalJSON returns the content as a JSON string.
func (t Text) MarshalJSON() ([]byte, error) { return json.Marshal(t.String()) }

// UnmarshalJSON is Set for a JSON string.
func (t *Text) UnmarshalJSON(data []byte) error {
	s := t.String()
	err := json.Unmarshal(data, &s)
	t.Set(s)
	return err
}

// Len returns the number of code points.
func (t Text) Len() int { return t.End().Runes }

// End returns the length in every unit.
func (t Text) End() Offset { return Offset(t.node.End()) }

// Offset converts a position to every unit.
func (t Text) Offset(pos int, u Unit) (Offset, error) {
	at, err := t.node.Offset(pos, docvalue.Unit(u))
	return Offset(at), err
}

// Splice replaces count units from pos on by s.
func (t *Text) Splice(u Unit, pos, count int, s string) (err error) {
	if err := t.node.Err(); err != nil {
		return err
	}
	t.node, err = t.node.Splice(pos, count, docvalue.Unit(u), s)
	return err
}

// Insert inserts s before the code point at pos.
func (t *Text) Insert(pos int, s string) error { return t.Splice(Runes, pos, 0, s) }

// Delete deletes count code points from pos on.
func (t *Text) Delete(pos, count int) error { return t.Splice(Runes, pos, count, "") }

// Append adds s at the end.
func (t *Text) Append(s string) error { return t.Insert(t.Len(), s) }

// Set replaces the content. The edit writes only the differences, so concurrent edits elsewhere in the text survive.
// If s is not UTF-8, the edit fails.
func (t *Text) Set(s string) { t.node = t.node.WithText(s) }
