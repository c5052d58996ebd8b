package marks

import (
	"fmt"
	"slices"
	"strings"
)

// A Pen writes the marks of one text.
type Pen struct {
	Formats Formats
	// Part returns the text's characters from start to end-1.
	Part func(start, end int) string
}

// Format returns a set in which the characters from start to end-1 have an attribute. It adds no mark if they have it
// already. A line format goes to the ends of lines among them, if there are any.
func (p Pen) Format(s Set, start, end int, a Attribute) (Set, error) {
	if err := a.Check(); err != nil {
		return s, err
	}

	lacks := func(span Span) bool { return span.Value(a.Name) != a.Value }
	isCrowded := func(span Span) bool { return span.crowded }
	next := s
	for _, m := range p.marksFor(s, start, end, a) {
		if !slices.ContainsFunc(next.Spans(m.Start.Pos, m.End.Pos), lacks) {
			continue
		}
		next = next.with(m)
		if a.Value != "" && slices.ContainsFunc(next.Spans(m.Start.Pos, m.End.Pos), isCrowded) {
			return s, fmt.Errorf("attribute %q: a character has at most %d attributes of %d bytes in all; remove another", a.Name, AttributesMax, AttributesSizeMax)
		}
	}
	return next, nil
}

// marksFor returns the marks that give a range an attribute. A line's end and an embed get marks of their own, which
// reach nothing that is inserted beside them.
func (p Pen) marksFor(s Set, start, end int, a Attribute) []Mark {
	if start == end {
		return nil
	}
	text := p.Part(start, end)

	switch {
	case a.Name == EmbedName:
		return marksOnEach(text, start, a, func(_ int, c rune) bool { return c == EmbedRune })
	case strings.Trim(text, EmbedText) == "":
		return marksOnEach(text, start, a, func(int, rune) bool { return true })
	case p.Formats.ScopeOf(a.Name) != Line:
		return []Mark{New(&Style{Attribute: a, Growth: p.Formats.growthOf(a)}, start, end)}
	}

	list := marksOnEach(text, start, a, func(pos int, c rune) bool {
		return c == '\n' || (c == EmbedRune && p.Formats.ScopeOf(embedType(s.Spans(pos, pos+1)[0].Value(EmbedName))) == Line)
	})
	if len(list) == 0 || a.Value == "" {
		list = append(list, New(&Style{Attribute: a}, start, end)) // it has no effect in Quill, but is not dropped
	}
	return list
}

func marksOnEach(text string, start int, a Attribute, wanted func(pos int, c rune) bool) (list []Mark) {
	for i, c := range []rune(text) {
		if wanted(start+i, c) {
			list = append(list, New(&Style{Attribute: a}, start+i, start+i+1))
		}
	}
	return list
}

// Assign returns a set in which the characters from start to end-1 have these attributes and no others.
func (p Pen) Assign(s Set, start, end int, attributes []Attribute) (_ Set, err error) {
	for _, span := range s.Spans(start, end) {
		for _, a := range span.changesTo(attributes) {
			if s, err = p.Format(s, span.Start, span.End, a); err != nil {
				return s, err
			}
		}
	}
	return s, nil
}

// Like returns a set that reads like another of the same text, and has new marks only where the two differ.
func (p Pen) Like(s, want Set) Set {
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
		list := p.marksFor(want, run.Start, run.End, a)
		if p.Formats.ScopeOf(a.Name) == Line {
			list = marksOnEach(p.Part(run.Start, run.End), run.Start, a, func(int, rune) bool { return true })
		}
		for _, m := range list {
			s = s.with(m)
		}
	}
	return s
}

// Exclusive returns an edited set in which each line that has got a kind, such as a heading, also rules out the kinds
// that it lacks. No attribute changes, but of concurrent edits one then wins. isShared reports whether another member
// may be formatting the character at a position.
func (p Pen) Exclusive(old, edited Set, isShared func(pos int) bool) Set {
	_, added := Difference(old, edited)
	for _, m := range added {
		others := p.Formats.ExcludedBy(m.Attribute)
		pos := m.Start.Pos
		if len(others) == 0 || m.ID != "" || m.End.Pos != pos+1 || !isShared(pos) {
			continue
		}
		line := edited.Spans(pos, pos+1)[0]
		for _, name := range others {
			if line.Value(name) == "" {
				edited = edited.with(New(&Style{Attribute: Attribute{Name: name}}, pos, pos+1))
			}
		}
	}
	return edited
}

// with adds a mark that outranks those it touches. It drops the marks that it hides, and cuts off a hidden end, so
// marks do not pile up where a format is toggled. Neither changes the attributes of any concurrent insertion.
func (s Set) with(m Mark) Set {
	start, end := m.Start.Pos, m.End.Pos
	removed := make(map[*Style]bool)
	added := []Mark{m}

	for _, old := range s.Touching(start, end) {
		if old.Name != m.Name {
			continue
		}
		if old.Clock == ClockMax { // no mark could outrank it
			removed[old.Style] = true
			continue
		}
		m.Clock = max(m.Clock, old.Clock+1)
		switch {
		case old.End.compare(m.End) > 0: // it reaches beyond m, and stays
		case old.Start.compare(m.Start) >= 0: // m hides all of it
			removed[old.Style] = true
		case old.End.Side == m.Start.Side && old.Start.Side != Gone: // it is cut to end where m starts
			removed[old.Style] = true
			added = append(added, Mark{old.Style, old.Start, m.Start})
		}
	}
	return s.replaceWithin(start, end, removed, added)
}
