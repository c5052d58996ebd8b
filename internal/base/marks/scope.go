package marks

import (
	"fmt"
	"slices"
	"strings"
)

// Scope says which characters a format applies to.
type Scope string

// The scopes.
const (
	Growing Scope = "growing" // a range, and text that is typed at its end
	Fixed   Scope = "fixed"   // a range
	Line    Scope = "line"    // a whole line; it is stored on the line's final "\n"
)

// Formats declares the scopes of formats by name. A name also stands for the names that continue it after a colon.
// Formats that it lacks are as in Quill. The scope Line makes the embeds of a type lines of their own.
//
// A declaration decides only which marks an edit writes. Each mark stores its growth, so readers need none.
type Formats map[string]Scope

// Check returns the reason why the declaration is invalid, or nil.
func (f Formats) Check() error {
	for name, scope := range f {
		if err := (Attribute{Name: name}).Check(); err != nil {
			return err
		}
		if scope != Growing && scope != Fixed && scope != Line {
			return fmt.Errorf("format %q: the scope %.80q is none of %q, %q and %q", name, scope, Growing, Fixed, Line)
		}
	}
	return nil
}

// ScopeOf returns the scope of a format.
func (f Formats) ScopeOf(name string) Scope {
	family, _, hasColon := strings.Cut(name, ":")
	switch {
	case name == EmbedName:
		return Fixed
	case f[name] != "":
		return f[name]
	case f[family] != "":
		return f[family]
	case hasColon:
		return Fixed
	}

	switch name {
	case "header", "list", "blockquote", "code-block", "align", "indent", "direction", "table", "video":
		return Line
	case "link", "comment", "alt", "width", "height":
		return Fixed
	}
	return Growing
}

// ExcludedBy returns the formats that a line cannot have beside an attribute. As in Quill, a line is of one kind: a
// heading, a list item, a quotation or code. A declared format combines with any other.
func (f Formats) ExcludedBy(a Attribute) []string {
	kinds := slices.DeleteFunc([]string{"header", "list", "blockquote", "code-block"}, func(name string) bool { return f[name] != "" })
	i := slices.Index(kinds, a.Name)
	if i < 0 || a.Value == "" {
		return nil
	}
	return slices.Delete(kinds, i, i+1)
}

// growthOf returns the growth of a new mark on text. The removal of a link grows, so that the remaining parts do not.
func (f Formats) growthOf(a Attribute) Growth {
	switch scope := f.ScopeOf(a.Name); {
	case scope == Growing:
		return AtEnd
	case scope == Fixed && a.Value == "":
		return AtBothEnds
	}
	return Nowhere
}

// Inherited returns the attributes that text takes when it replaces the characters from start to end-1, as in a word
// processor: those of the first replaced character, or else those that grow there.
func (f Formats) Inherited(s Set, start, end int) []Attribute {
	if start < end {
		return f.passedOn(s, start, end-1, -1)
	}
	return f.passedOn(s, start-1, start, -1)
}

// Leading returns the attributes that text takes at the start of a paragraph, where it follows the next character.
func (f Formats) Leading(s Set, pos int) []Attribute { return f.passedOn(s, pos, pos-1, 1) }

// passedOn returns the attributes of a character for text between it and another: a link only if both have it. An embed
// passes on only the attributes that the text beyond it has too, in the direction of step.
func (f Formats) passedOn(s Set, from, other, step int) (list []Attribute) {
	source := s.Spans(from, from+1)[0]
	opposite := s.Spans(other, other+1)[0]
	beyond := source
	for pos := from + step; beyond.Value(EmbedName) != ""; pos += step {
		beyond = s.Spans(pos, pos+1)[0]
	}

	for _, a := range source.Attributes {
		scope := f.ScopeOf(a.Name)
		reaches := scope == Growing || (scope == Fixed && opposite.Value(a.Name) == a.Value)
		if reaches && beyond.Value(a.Name) == a.Value {
			list = append(list, a)
		}
	}
	return list
}
