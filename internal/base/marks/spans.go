package marks

import (
	"cmp"
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// The limits of one character's attributes. Without them, n overlapping marks would read as n² attributes.
const (
	AttributesMax     = 64
	AttributesSizeMax = 2 * ValueSizeMax // bytes of names and values
)

// Span is a run of characters with the same attributes.
type Span struct {
	Start, End int
	Attributes []Attribute // sorted by name
	crowded    bool        // the limits hide further ones
}

// Value returns the value of an attribute, or "".
func (s Span) Value(name string) string {
	for _, a := range s.Attributes {
		if a.Name == name {
			return a.Value
		}
	}
	return ""
}

// Spans returns the attributes of all characters from start to end-1.
func (s Set) Spans(start, end int) (spans []Span) {
	// Sweep from left to right over the ends of the marks. Between two such edges, the attributes are constant.
	var edges []edge
	for i, m := range s.Touching(start+1, end-1) {
		if !m.IsEmpty() {
			edges = append(edges, edge{m.Start.Pos, rank{m.Style, i}, true}, edge{m.End.Pos, rank{m.Style, i}, false})
		}
	}
	slices.SortFunc(edges, func(a, b edge) int { return cmp.Compare(a.pos, b.pos) })

	var w sweep
	for start < end {
		for len(edges) > 0 && edges[0].pos <= start {
			w.cross(edges[0])
			edges = edges[1:]
		}
		next := end
		if len(edges) > 0 {
			next = min(end, edges[0].pos)
		}
		spans = appendSpan(spans, w.span(start, next))
		start = next
	}
	return spans
}

func appendSpan(spans []Span, s Span) []Span {
	if len(spans) > 0 {
		last := &spans[len(spans)-1]
		if last.End == s.Start && last.crowded == s.crowded && slices.Equal(last.Attributes, s.Attributes) {
			last.End = s.End
			return spans
		}
	}
	return append(spans, s)
}

// An edge is the start or the end of a mark.
type edge struct {
	pos   int
	mark  rank
	opens bool
}

// A rank orders marks by their attribute's name, and then with the winner first.
type rank struct {
	*Style
	number int // tells marks without IDs apart
}

func (r rank) Compare(o rank) int {
	return cmp.Or(cmp.Compare(r.Name, o.Name), cmp.Compare(o.Clock, r.Clock), cmp.Compare(r.ID, o.ID), cmp.Compare(r.number, o.number))
}

type name string

func (n name) Compare(o name) int { return cmp.Compare(n, o) }

// A sweep passes over the edges from left to right.
type sweep struct {
	open   ranked.Map[rank, struct{}]
	values ranked.Map[name, string] // of the attributes that are set
}

// cross opens or closes a mark, and updates the value of its attribute.
func (w *sweep) cross(e edge) {
	if e.opens {
		w.open = w.open.Put(e.mark, struct{}{})
	} else {
		w.open = w.open.Delete(e.mark)
	}

	// best sorts at the front of the marks of this name, so its rank is the index of their winner, if one is open.
	w.values = w.values.Delete(name(e.mark.Name))
	best := rank{Style: &Style{Attribute: e.mark.Attribute, Clock: ClockMax}}
	if i := w.open.Rank(best); i < w.open.Len() {
		if winner, _ := w.open.At(i); winner.Name == best.Name && winner.Value != "" {
			w.values = w.values.Put(name(winner.Name), winner.Value)
		}
	}
}

func (w *sweep) span(start, end int) Span {
	s := Span{Start: start, End: end}
	size := 0
	for name, value := range w.values.From(0) {
		size += len(name) + len(value)
		s.crowded = len(s.Attributes) == AttributesMax || size > AttributesSizeMax
		if s.crowded {
			break
		}
		s.Attributes = append(s.Attributes, Attribute{string(name), value})
	}
	return s
}

// Changes returns the spans in which two sets of one text read differently. Each has only the attributes that differ,
// with their new values.
func Changes(old, new Set) (changes []Span) {
	// Only the range of the marks that differ can read differently.
	removed, added := Difference(old, new)
	start := math.MaxInt
	end := 0
	for _, m := range slices.Concat(removed, added) {
		start = min(start, m.Start.Pos)
		end = max(end, m.End.Pos)
	}
	if start >= end {
		return nil
	}

	// Both lists cover that range without gaps. Step through them together, to the nearer end of a span each time.
	was := old.Spans(start, end)
	is := new.Spans(start, end)
	for start < end {
		next := min(was[0].End, is[0].End)
		if changed := was[0].changesTo(is[0].Attributes); changed != nil {
			changes = appendSpan(changes, Span{Start: start, End: next, Attributes: changed})
		}
		if was[0].End == next {
			was = was[1:]
		}
		if is[0].End == next {
			is = is[1:]
		}
		start = next
	}
	return changes
}

// changesTo returns the attributes that must be removed, and then those that must be set.
func (s Span) changesTo(want []Attribute) (changed []Attribute) {
	for _, a := range s.Attributes {
		if (Span{Attributes: want}).Value(a.Name) == "" {
			changed = append(changed, Attribute{Name: a.Name})
		}
	}
	for _, a := range want {
		if a.Value != "" && s.Value(a.Name) != a.Value {
			changed = append(changed, a)
		}
	}
	return changed
}
