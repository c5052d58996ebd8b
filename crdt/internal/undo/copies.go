package undo

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Across a horizon a deleted element cannot return: an undo inserts a copy, before the original's tombstone. The
// histories of a transition leave such undos out, so they refer to originals where the document holds copies. Matching the
// two carries the transition's change over to the copies, and keeps all other edits of them.

// alignCopies returns the differences between a text or list and its state after the transition.
func (r *reverting) alignCopies(o *state.Object) []sequence.Part {
	if o.Name.Kind == commit.Text {
		return alignElements(r, state.TextElements(r.Rollback, o), r.embedNames(o))
	}
	return alignElements(r, state.ListElements(r.Rollback, o), func(value string, _ anchor.Locus) string { return value })
}

// aligning turns contrasts into the parts of a text or list. A survivor is an element that is there
// both now and before the transition, and needs no matching.
type aligning[E comparable] struct {
	*state.Elements[E]
	undo    *reverting
	name    func(e E, at anchor.Locus) E // returns the value by which an element is matched
	pos     int                          // present elements so far
	present []sequence.Part              // runs of survivors, and each copy by itself
	drop    map[int]bool                 // positions of the copies that the transition deletes
	back    map[int][]int                // by position, the numbers of the elements that come back there

	// These wait to be matched.
	copies    []E
	positions []int // of the copies
	originals []E
	gaps      []gap // never empty
}

// gap is the elements between two survivors that are not there now, but before or after the transition.
type gap struct {
	pos               int // after the first survivor
	copies, originals int // how many were waiting before it
	absent            []absent
}

type absent struct {
	number   int
	original int  // index among the originals; -1 if it is not there before the transition
	stays    bool // it is there after the transition
}

// alignElements is align for elements of one type.
func alignElements[E comparable](r *reverting, i *state.Elements[E], name func(e E, at anchor.Locus) E) []sequence.Part {
	h, t := r.doc.History, r.transition
	a := aligning[E]{Elements: i, undo: r, name: name, drop: make(map[int]bool), back: make(map[int][]int), gaps: []gap{{}}}
	for _, c := range i.Object.Sequence().Contrasts(&h.Graph, r.doc.Rules, t.from, t.to, t.first) {
		switch {
		case !c.Is:
			a.addAbsent(c)
		case c.From || c.To:
			a.addSurvivors(c)
		default:
			a.addCopies(c.N)
		}
	}
	if r.Err != nil {
		return nil
	}
	a.matchFrom(0)
	return a.parts()
}

func (a *aligning[E]) addAbsent(c sequence.Contrast) {
	g := &a.gaps[len(a.gaps)-1]
	for k := range c.N {
		e := absent{number: c.First + k, original: -1, stays: c.To}
		if c.From {
			e.original = len(a.originals) + k
		}
		g.absent = append(g.absent, e)
	}
	if c.From && a.undo.Err == nil {
		a.originals, a.undo.Err = a.Append(a.originals, c.First, c.N)
	}
	if c.From && a.undo.Err == nil {
		a.nameLast(a.originals, c.N, anchor.Locus{At: c.First, IsDeleted: true})
	}
	// Copies that were made inside other copies stand right before their originals.
	if c.From && slices.Equal(a.copies[g.copies:], a.originals[g.originals:]) {
		a.matchFrom(len(a.gaps) - 1)
		a.openGap()
	}
}

func (a *aligning[E]) openGap() {
	a.gaps = append(a.gaps, gap{pos: a.pos, copies: len(a.copies), originals: len(a.originals)})
}

func (a *aligning[E]) addSurvivors(c sequence.Contrast) {
	if len(a.copies) <= len(a.originals) && a.undo.Err == nil { // else more originals are to come
		a.matchFrom(0)
	}
	a.present = append(a.present, sequence.Part{N: c.N, Was: c.To})
	a.pos += c.N
	a.openGap()
}

// nameLast replaces the last n elements of a list, which lie from a locus on, by their names.
func (a *aligning[E]) nameLast(list []E, n int, at anchor.Locus) {
	for i := len(list) - n; i < len(list); i++ {
		list[i] = a.name(list[i], at)
		at.At++
	}
}

func (a *aligning[E]) addCopies(n int) {
	a.copies = append(a.copies, a.Read(a.Object, a.pos, n)...)
	a.nameLast(a.copies, n, anchor.Locus{At: a.pos})
	for range n {
		a.positions = append(a.positions, a.pos)
		a.present = append(a.present, sequence.Part{N: 1, Was: true})
		a.pos++
	}
}

// matchFrom matches the originals and copies from one gap on. An element that comes back goes after the copy of the
// original before it or, if its gap has none, before the copy of the next.
func (a *aligning[E]) matchFrom(from int) {
	first := a.gaps[from]
	matches := match(a.originals[first.originals:], a.copies[first.copies:])
	copied := func(e absent) bool { return e.original >= 0 && matches[e.original-first.originals] >= 0 }
	position := func(e absent) int { return a.positions[first.copies+matches[e.original-first.originals]] }
	for _, g := range a.gaps[from:] {
		at := g.pos
		if i := slices.IndexFunc(g.absent, copied); i >= 0 {
			at = position(g.absent[i])
		}
		for _, e := range g.absent {
			if copied(e) {
				a.drop[position(e)], at = !e.stays, position(e)+1
			} else if e.original < 0 {
				a.back[at] = append(a.back[at], e.number)
			}
		}
	}
	a.copies, a.positions = a.copies[:first.copies], a.positions[:first.copies]
	a.originals, a.gaps = a.originals[:first.originals], a.gaps[:from]
}

// match returns the index of each original's copy, or -1 if that was deleted. Copies are nearly
// always in the order of their originals, so one pass from both ends finds them. Where undos have
// overlapped they are not, and the rest is matched by content alone.
func match[E comparable](originals, copies []E) []int {
	matches := make([]int, len(originals))
	front, _ := state.Same(originals, copies)
	next := len(copies) - 1
	for k, e := range slices.Backward(originals) {
		switch {
		case k < front:
			matches[k] = k
		case next >= front && e == copies[next]:
			matches[k] = next
			next--
		default:
			matches[k] = -1
		}
	}
	rest := make(map[E][]int)
	for i := front; i <= next; i++ {
		rest[copies[i]] = append(rest[copies[i]], i)
	}
	for k, e := range originals {
		if matches[k] < 0 && len(rest[e]) > 0 {
			matches[k], rest[e] = rest[e][0], rest[e][1:]
		}
	}
	return matches
}

// parts returns the present elements with those that come back among them.
func (a *aligning[E]) parts() []sequence.Part {
	var parts []sequence.Part
	pos := 0
	for _, p := range a.present {
		parts = append(a.comeBack(parts, pos), sequence.Part{N: p.N, Is: true, Was: p.Was && !a.drop[pos]})
		pos += p.N
	}
	return a.comeBack(parts, pos)
}

// comeBack appends the elements that come back at a position.
func (a *aligning[E]) comeBack(parts []sequence.Part, pos int) []sequence.Part {
	for _, number := range a.back[pos] {
		if k := len(parts) - 1; k >= 0 && !parts[k].Is && parts[k].First+parts[k].N == number {
			parts[k].N++
		} else {
			parts = append(parts, sequence.Part{N: 1, Was: true, First: number})
		}
	}
	return parts
}
