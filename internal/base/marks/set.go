package marks

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// groupMax is the size of a group. A splice copies the groups that it touches and the list of all, so for some
// thousand marks both cost about the same.
const groupMax = 64

// Set is the marks of a text. The zero value has none.
type Set struct{ groups []shiftedGroup }

// A group holds marks that start near each other. Sets share it.
type group struct {
	marks       []Mark
	first, last int // of their positions
}

type shiftedGroup struct {
	*group
	by int // is added to its positions
}

func (g shiftedGroup) touches(start, end int) bool {
	return g.first+g.by <= end && start <= g.last+g.by
}

func (g shiftedGroup) appendTo(list []Mark) []Mark {
	list = slices.Grow(list, len(g.marks))
	for _, m := range g.marks {
		list = append(list, m.shifted(g.by))
	}
	return list
}

func (g shiftedGroup) equal(o shiftedGroup) bool {
	return g == o || (g.by == o.by && slices.Equal(g.marks, o.marks))
}

// appendGroups appends a list, which it keeps, as groups of about equal size.
func appendGroups(groups []shiftedGroup, list []Mark) []shiftedGroup {
	if len(list) > groupMax {
		slices.SortFunc(list, func(a, b Mark) int { return cmp.Compare(a.Start.Pos, b.Start.Pos) })
	}
	for n := (len(list) + groupMax - 1) / groupMax; n > 0; n-- {
		g := &group{marks: list[:len(list)/n], first: math.MaxInt}
		for _, m := range g.marks {
			g.first = min(g.first, m.Start.Pos, m.End.Pos)
			g.last = max(g.last, m.Start.Pos, m.End.Pos)
		}
		groups = append(groups, shiftedGroup{group: g})
		list = list[len(g.marks):]
	}
	return groups
}

// Of returns the set of these marks.
func Of(list []Mark) Set { return Set{appendGroups(nil, slices.Clone(list))} }

// IsZero reports whether the set has no marks.
func (s Set) IsZero() bool { return len(s.groups) == 0 }

// All returns the marks.
func (s Set) All() []Mark { return s.Touching(0, math.MaxInt) }

// Unstored returns the attributes of the marks that no document stores yet.
func (s Set) Unstored() (list []Attribute) {
	for _, g := range s.groups {
		for _, m := range g.marks {
			if m.ID == "" {
				list = append(list, m.Attribute)
			}
		}
	}
	return list
}

// Touching returns the marks that reach any position from start to end, inclusive.
func (s Set) Touching(start, end int) (list []Mark) {
	for _, g := range s.groups {
		if !g.touches(start, end) {
			continue
		}
		for _, m := range g.marks {
			m = m.shifted(g.by)
			if m.Start.Pos <= end && start <= m.End.Pos {
				list = append(list, m)
			}
		}
	}
	return list
}

// Moved returns the set after splices of its text, each of which refers to the result of the preceding ones.
func (s Set) Moved(splices ...Splice) Set {
	if len(splices) == 0 {
		return s
	}
	groups := slices.Clone(s.groups)
	for _, splice := range splices {
		for i, g := range groups {
			if g.touches(splice.Pos, splice.Pos+splice.Old) {
				groups[i] = g.moved(splice)
			} else if g.first+g.by > splice.Pos {
				groups[i].by += splice.New - splice.Old
			}
		}
	}
	return Set{groups}
}

func (g shiftedGroup) moved(s Splice) shiftedGroup {
	list := g.appendTo(nil)
	for i := range list {
		list[i].Start = list[i].Start.moved(s)
		list[i].End = list[i].End.moved(s)
	}
	return appendGroups(nil, list)[0]
}

// Replace returns the set without the marks of some styles, and with others added.
func (s Set) Replace(removed map[*Style]bool, added []Mark) Set {
	return s.replaceWithin(0, math.MaxInt, removed, added)
}

// replaceWithin is Replace for removed marks that touch a range.
func (s Set) replaceWithin(start, end int, removed map[*Style]bool, added []Mark) Set {
	if len(removed)+len(added) == 0 {
		return s
	}
	if s.IsZero() {
		return Of(added)
	}

	// An added mark joins the last group that starts at or before it, or else the first.
	joining := make(map[int][]Mark)
	for _, m := range added {
		i := sort.Search(len(s.groups)-1, func(i int) bool { return s.groups[i+1].first+s.groups[i+1].by > m.Start.Pos })
		joining[i] = append(joining[i], m)
	}

	// Only the groups that change are rebuilt. The others stay shared with s.
	isRemoved := func(m Mark) bool { return removed[m.Style] }
	groups := make([]shiftedGroup, 0, len(s.groups)+1)
	for i, g := range s.groups {
		loses := len(removed) > 0 && g.touches(start, end) && slices.ContainsFunc(g.marks, isRemoved)
		if loses || joining[i] != nil {
			kept := slices.DeleteFunc(g.appendTo(nil), isRemoved)
			groups = appendGroups(groups, append(kept, joining[i]...))
		} else {
			groups = append(groups, g)
		}
	}
	return Set{groups}
}

// Difference returns the marks that only one of two sets has. It skips the groups that they share at either end.
func Difference(a, b Set) (onlyA, onlyB []Mark) {
	x := a.groups
	y := b.groups
	for len(x) > 0 && len(y) > 0 && x[0].equal(y[0]) {
		x = x[1:]
		y = y[1:]
	}
	for len(x) > 0 && len(y) > 0 && x[len(x)-1].equal(y[len(y)-1]) {
		x = x[:len(x)-1]
		y = y[:len(y)-1]
	}

	onlyA = Set{x}.All()
	onlyB = Set{y}.All()
	count := make(map[Mark]int, len(onlyA))
	for _, m := range slices.Concat(onlyA, onlyB) {
		count[m]++
	}
	isShared := func(m Mark) bool { return count[m] > 1 }
	return slices.DeleteFunc(onlyA, isShared), slices.DeleteFunc(onlyB, isShared)
}
