package app

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/quill"
)

// Delta is a list of [DeltaOp], whose JSON is that of the Quill editor. It describes a [RichText] if it has only
// insertions, and otherwise a change of one. Its lengths count UTF-16 code units.
type Delta = quill.Delta

// DeltaOp is one step of a [Delta]. It has one of the first four of these fields:
//
//	Insert     string
//	Embed      map[string]any // an object of length 1, such as {"image": URL}
//	Retain     int
//	Delete     int
//	Attributes Attributes     // all those of an insertion, or the changes of retained text
type DeltaOp = quill.Op

// Attributes are formats by name. A value is up to 4 KiB of JSON, and reads as encoding/json decodes it into an
// interface, so a number is a float64. Nil and false remove a format.
//
// Any writer can store any value. Check a link's scheme before a page shows it, and never treat a value as markup.
type Attributes = map[string]any

// Format is the action of an [Op] that reports changed formats in the text at Path. [RichText.Since] returns them.
const Format Action = Action(docvalue.Format)

// Scope says which characters a format applies to.
type Scope = marks.Scope

// The scopes.
const (
	// Growing applies to a range, and extends to text that is typed at its end.
	Growing Scope = marks.Growing
	// Fixed applies to a range, and does not extend.
	Fixed Scope = marks.Fixed
	// Line applies to a whole line, and is stored on its final "\n". As the scope of an embed's type, it makes the embed
	// a line of its own.
	Line Scope = marks.Line
)

// Formats is a map from the names of formats to their [Scope]. A document's type declares them with a method:
//
//	func (Note) Formats() app.Formats { return app.Formats{"line-height": app.Line, "mention": app.Fixed} }
//
// A name also stands for the names that continue it after a colon, such as "comment:ID". Formats that are not declared are as in Quill:
//
//   - "link", "comment", "alt", "width", "height" and any name with a colon are Fixed.
//   - "header", "list", "blockquote", "code-block", "align", "indent", "direction", "table" and the embed "video" are Line.
//   - Any other, such as "bold" or "color", is Growing.
//
// A declaration affects only the edits of this app. Stored formats stay as they are, and read the same for all members.
type Formats = marks.Formats

// RichText is a [Text] with formats, which merge by the rules of Peritext. A text that was read from a document is edited
// by the app's [Formats]. Any other is edited by Quill's, and gets the app's when it is stored.
//
// An embed, such as a picture, is one character with an identity and attributes of its own. It can name an attachment by
// holding its [Blob], which a field of the document must hold too.
//
// A Text field can become a RichText: members with either type edit the same characters, and the formats move with them.
//
// The zero value is empty, and a copy is independent of its original. A method that fails changes nothing, and returns
// [ErrPosition] or [ErrValue].
type RichText struct {
	node    *docvalue.Node
	formats *Formats // or nil; a pointer keeps the type comparable
}

func (t RichText) editor() quill.Editor { return quill.Editor{Formats: declared(t.formats)} }

func declared(formats *Formats) Formats {
	if formats == nil {
		return nil
	}
	return *formats
}

// NewRichText returns a text with the content of a delta of insertions. Assigning it to a field writes only the
// differences.
func NewRichText(content Delta) (RichText, error) {
	var t RichText
	err := t.Apply(content)
	return t, err
}

func (RichText) describe() (docvalue.Type, reflect.Type) { return docvalue.Text, nil }
func (t RichText) stored() (*docvalue.Node, bool)        { return t.node, true }

func (t *RichText) bind(n *docvalue.Node, c *codec) { *t = RichText{n, c.formats} }

// String returns the characters. An embed is U+FFFC.
func (t RichText) String() string { return t.node.String() }

// Len returns the number of code points.
func (t RichText) Len() int { return Text(t).Len() }

// End returns the length in every unit.
func (t RichText) End() Offset { return Text(t).End() }

// Offset converts a position to every unit.
func (t RichText) Offset(pos int, u Unit) (Offset, error) { return Text(t).Offset(pos, u) }

// Delta returns the content with its formats.
func (t RichText) Delta() Delta { return quill.Content(t.node) }

// Since returns the change that turns an earlier value into this one. For the values of consecutive changes it has the
// exact edits, and costs in proportion to them. Any other two are compared.
func (t RichText) Since(earlier RichText) Delta { return quill.Diff(earlier.node, t.node) }

// Attributes returns the formats of the character at a position.
func (t RichText) Attributes(u Unit, pos int) (Attributes, error) {
	at, err := t.Offset(pos, u)
	if err != nil {
		return nil, err
	}
	return quill.AttributesAt(t.node, at.Runes), nil
}

// Apply makes the edits of a delta. An insertion has exactly the attributes that it names. Operations may split surrogate
// pairs, as Quill's do, if the result is well-formed. A delta that formats Quill's own final "\n" adds it to the text.
func (t *RichText) Apply(change Delta) (err error) {
	t.node, err = t.editor().Apply(t.node, change)
	return err
}

// Format sets a format on count units from pos on, or removes it if the value is nil. A line format applies to every
// line that the range touches, and adds the last line's "\n" if that is missing. As in Quill, "header", "list",
// "blockquote" and "code-block" replace each other, unless they are declared in [Formats].
func (t *RichText) Format(u Unit, pos, count int, name string, value any) (err error) {
	t.node, err = t.editor().Format(t.node, docvalue.Unit(u), pos, count, name, value)
	return err
}

// Splice replaces count units from pos on by s. The new text takes the formats of the first character that it replaces,
// or else of the preceding one. At the start of a paragraph it takes those of the next.
func (t *RichText) Splice(u Unit, pos, count int, s string) (err error) {
	t.node, err = t.editor().Splice(t.node, docvalue.Unit(u), pos, count, s)
	return err
}

// Insert inserts s before the code point at pos.
func (t *RichText) Insert(pos int, s string) error { return t.Splice(Runes, pos, 0, s) }

// Delete deletes count code points from pos on.
func (t *RichText) Delete(pos, count int) error { return t.Splice(Runes, pos, count, "") }

// Append adds s at the end.
func (t *RichText) Append(s string) error { return t.Insert(t.Len(), s) }

// Set replaces the characters. Only the differences are edited, so the others keep their formats.
func (t *RichText) Set(s string) (err error) {
	t.node, err = t.editor().Set(t.node, s)
	return err
}

// MarshalJSON returns the content as an array of Quill's operations.
func (t RichText) MarshalJSON() ([]byte, error) { return t.Delta().MarshalJSON() }

// UnmarshalJSON replaces the content by a delta of insertions. A string, which is the JSON of a [Text], is passed to Set.
func (t *RichText) UnmarshalJSON(data []byte) error {
	s := t.String()
	if json.Unmarshal(data, &s) == nil {
		return t.Set(s)
	}
	var content Delta
	if err := json.Unmarshal(data, &content); err != nil {
		return fmt.Errorf("read rich text: %w", err)
	}
	next := RichText{formats: t.formats}
	if err := next.Apply(content); err != nil {
		return fmt.Errorf("read rich text: %w", err)
	}
	*t = next
	return nil
}
