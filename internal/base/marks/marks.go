// Package marks holds the formats of one version of a text, by the rules of Peritext (Litt, Lim, Kleppmann and van
// Hardenberg, CSCW 2022). A mark gives an attribute a value between two anchors, each of which sticks to a character.
// Where marks of one attribute overlap, the one with the highest clock shows. Positions count code points.
//
// Read marks.go first. set.go moves marks with their text, spans.go reads them, and format.go makes new ones,
// by the rules of scope.go.
//
// Invariant: a Set never changes, and a splice keeps the attributes of every character that it does not delete.
package marks

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"
)

// KeyPrefix, followed by a text's key, is the key of the map beside it that stores its marks.
const KeyPrefix = "$p2pnode.marks:"

const (
	// NameSizeMax is in bytes, and has room for a prefix and any usual ID.
	NameSizeMax = 128
	// ValueSizeMax is in bytes of JSON, and has room for a long URL.
	ValueSizeMax = 4 << 10
	// ClockMax fits an int on every platform. An honest writer adds one per edit.
	ClockMax = math.MaxInt32
)

// Attribute is a name with its value as JSON. The value "" means that the attribute is not set.
type Attribute struct{ Name, Value string }

// Check returns the reason why a text cannot have the attribute, or nil.
func (a Attribute) Check() error {
	switch {
	case !isName(a.Name):
		return fmt.Errorf("attribute %.80q: a name has up to %d ASCII letters, digits and any of -_.: and begins with a letter", a.Name, NameSizeMax)
	case len(a.Value) > ValueSizeMax:
		return fmt.Errorf("attribute %q: its %d bytes exceed the limit of %d; store the content elsewhere, and refer to it", a.Name, len(a.Value), ValueSizeMax)
	case a.Value == "":
		return nil
	}
	var v any
	err := json.Unmarshal([]byte(a.Value), &v)
	if err != nil || !utf8.ValidString(a.Value) || v == nil || v == false {
		return fmt.Errorf("attribute %q: the value must be JSON other than null and false", a.Name)
	}
	return nil
}

// isName refuses markup, and __proto__, which is no ordinary key in JavaScript.
func isName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	if name == "" || len(name) > NameSizeMax || !strings.Contains(letters, name[:1]) {
		return false
	}
	return strings.Trim(name, letters+"0123456789-_.:") == ""
}

// Side says to which character an anchor sticks. The anchors of one position lie in this order, and an insertion goes
// between After and Gone.
type Side uint8

// The sides.
const (
	After  Side = iota // the preceding character, or the start of the text
	Gone               // a deleted character
	Before             // the next character, or the end of the text
)

// Anchor is an end of a mark.
type Anchor struct {
	Pos  int
	Side Side
}

func (a Anchor) compare(b Anchor) int {
	return cmp.Or(cmp.Compare(a.Pos, b.Pos), cmp.Compare(a.Side, b.Side))
}

// Splice replaces Old characters at Pos by New ones.
type Splice struct{ Pos, Old, New int }

// moved returns the anchor after a splice. As in package crdt, a replacement follows the first character that it replaces.
func (a Anchor) moved(s Splice) Anchor {
	character := a.Pos
	if a.Side == After {
		character--
	}
	switch {
	case character < s.Pos:
		return a
	case character >= s.Pos+s.Old:
		return Anchor{a.Pos + s.New - s.Old, a.Side}
	case character == s.Pos:
		return Anchor{s.Pos, Gone}
	}
	return Anchor{s.Pos + s.New, Gone}
}

// Growth says at which ends a mark takes in inserted text.
type Growth uint8

// The kinds of growth. Documents store these numbers.
const (
	Nowhere Growth = iota
	AtEnd
	AtBothEnds
)

// Sides returns the sides that give a mark this growth.
func (g Growth) Sides() (start, end Side) {
	switch g {
	case AtEnd:
		return Before, Before
	case AtBothEnds:
		return After, Before
	}
	return Before, After
}

// Style is the part of a mark that edits of the text do not change.
type Style struct {
	Attribute
	Growth Growth
	Clock  int
	ID     string // breaks ties between clocks; "" until a document stores the mark
}

// Mark is a style between two anchors.
type Mark struct {
	*Style
	Start, End Anchor
}

// New returns a mark on the characters from start to end-1.
func New(s *Style, start, end int) Mark {
	startSide, endSide := s.Growth.Sides()
	return Mark{s, Anchor{start, startSide}, Anchor{end, endSide}}
}

// IsEmpty reports whether the mark has no characters. An undo or a concurrent insertion can give it some.
func (m Mark) IsEmpty() bool { return m.Start.Pos >= m.End.Pos }

func (m Mark) shifted(by int) Mark {
	m.Start.Pos += by
	m.End.Pos += by
	return m
}
