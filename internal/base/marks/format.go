package marks

import (
	"fmt"
	"slices"
	"strings"
)

// IsLineFormat reports whether an attribute formats a whole line. As in Quill, it is set on the line's final "\n".
func (a Attribute) IsLineFormat() bool {
	switch a.Name {
	case "header", "list", "blockquote", "code-block", "align", "indent", "direction", "table":
		return true
	}
	return false
}

// Growth returns the growth of a new mark. The removal of a link grows, so that the remaining parts do not.
func (a Attribute) Growth() Growth {
	isFixed := a.Name == "link" || a.Name == "comment" || strings.Contains(a.Name, ":")
	switch {
	case a.IsLineFormat():
		return Nowhere
	case !isFixed:
		return AtEnd
	case a.Value == "":
		return AtBothEnds
	}
	return Nowhere
}

// Format returns a set in which the characters from start to end-1 have an attribute. It adds no mark if they have it
// already.
func (s Set) Format(start, end int, a Attribute) (Set, error) {
	if err := a.Check(); err != nil {
		return s, err
	}
	if !slices.ContainsFunc(s.Spans(start, end), func(span Span) bool { return span.Value(a.Name) != a.Value }) {
		return s, nil
	}
	next := s.with(start, end, a)
	if a.Value != "" && slices.ContainsFunc(next.Spans(start, end), func(span Span) bool { return span.crowded }) {
		return s, fmt.Errorf("attribute %q: a character has at most %d attributes of %d bytes in all; remove another", a.Name, AttributesMax, AttributesSizeMax)
	}
	return next, nil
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
	var runs []Span // of one attribute each, which a change of another does not interrupt
	latest := make(map[Attribute]int)
	for _, change := range Changes(s, want) {
		for _, a := range change.Attributes {
			if i, ok := latest[a]; ok && runs[i].End == change.Start {
				runs[i].End = change.End
				continue
			}
			latest[a] = len(runs)
			runs = append(runs, Span{Start: change.Start, End: change.End, Attributes: []Attribute{a}})
		}
	}
	for _, run := range runs {
		a := run.Attributes[0]
		size := run.End - run.Start
		if a.IsLineFormat() {
			size = 1 // text that is typed into an empty line must not take it
		}
		for pos := run.Start; pos < run.End; pos += size {
			s = s.with(pos, pos+size, a)
		}
	}
	return s
}

// with adds a mark that outranks those it touches. It drops the marks that it hides, and cuts off a hidden end, so
// marks do not pile up where a format is toggled. Neither changes the attributes of any concurrent insertion.
func (s Set) with(start, end int, a Attribute) Set {
	m := New(&Style{Attribute: a, Growth: a.Growth()}, start, end)
	removed := make(map[*Style]bool)
	added := []Mark{m}
	for _, old := range s.Touching(start, end) {
		if old.Name != a.Name {
			continue
		}
		if old.Clock == ClockMax { // no mark could outrank it
			removed[old.Style] = true
			continue
		}
		m.Clock = max(m.Clock, old.Clock+1)
		switch {
		case old.End.compare(m.End) > 0:
		case old.Start.compare(m.Start) >= 0:
			removed[old.Style] = true
		case old.End.Side == m.Start.Side && old.Start.Side != Gone:
			removed[old.Style] = true
			added = append(added, Mark{old.Style, old.Start, m.Start})
		}
	}
	return s.replaceWithin(start, end, removed, added)
}

// Inherited returns the attributes that text takes when it replaces the characters from start to end-1, as in a word
// processor: those of the first replaced character, or else those that grow there.
func (s Set) Inherited(start, end int) []Attribute {
	next := s.Spans(start, start+1)[0]
	if start < end {
		last := s.Spans(end-1, end)[0]
		return next.growingTowards(last)
	}
	return s.Spans(start-1, start)[0].growingTowards(next)
}

// Leading returns the attributes that text takes at the start of a paragraph, where it follows the next character.
func (s Set) Leading(pos int) []Attribute {
	return s.Spans(pos, pos+1)[0].growingTowards(s.Spans(pos-1, pos)[0])
}

// growingTowards returns the span's attributes for text between it and another: a link only if both have it.
func (s Span) growingTowards(other Span) []Attribute {
	return slices.DeleteFunc(s.Attributes, func(a Attribute) bool {
		return a.IsLineFormat() || (a.Growth() == Nowhere && other.Value(a.Name) != a.Value)
	})
}
