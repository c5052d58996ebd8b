package marks

import "strings"

// These methods are public through crdt.Marks. They follow Quill's formats, and do without the text.

// IsLineFormat reports whether an attribute formats a whole line. As in Quill, it is set on the line's final "\n".
func (a Attribute) IsLineFormat() bool { return Formats(nil).ScopeOf(a.Name) == Line }

// Growth returns the growth of a new mark on text.
func (a Attribute) Growth() Growth { return Formats(nil).growthOf(a) }

// Format returns a set in which the characters from start to end-1 have an attribute. It adds no mark if they have it
// already.
func (s Set) Format(start, end int, a Attribute) (Set, error) {
	character := anyText
	if a.Name == EmbedName {
		character = EmbedText
	}
	pen := Pen{Part: func(start, end int) string { return strings.Repeat(character, end-start) }}
	return pen.Format(s, start, end, a)
}

// Assign returns a set in which the characters from start to end-1 have these attributes and no others.
func (s Set) Assign(start, end int, attributes []Attribute) (_ Set, err error) {
	for _, span := range s.Spans(start, end) {
		for _, a := range span.changesTo(attributes) {
			if s, err = s.Format(span.Start, span.End, a); err != nil {
				return s, err
			}
		}
	}
	return s, nil
}

// Like returns a set that reads like another of the same text, and has new marks only where the two differ.
func (s Set) Like(want Set) Set {
	hadEmbed := func(pos int) bool { return s.Spans(pos, pos+1)[0].Value(EmbedName) != "" }
	part := func(start, end int) string {
		var text strings.Builder
		for pos := start; pos < end; pos++ {
			if hadEmbed(pos) || want.Spans(pos, pos+1)[0].Value(EmbedName) != "" {
				text.WriteString(EmbedText)
			} else {
				text.WriteString(anyText)
			}
		}
		return text.String()
	}
	return Pen{Part: part}.Like(s, want)
}

// Inherited returns the attributes that text takes when it replaces the characters from start to end-1.
func (s Set) Inherited(start, end int) []Attribute { return Formats(nil).Inherited(s, start, end) }

// Leading returns the attributes that text takes at the start of a paragraph, where it follows the next character.
func (s Set) Leading(pos int) []Attribute { return Formats(nil).Leading(s, pos) }

// anyText stands for a character that is neither an embed nor the end of a line.
const anyText = " "
