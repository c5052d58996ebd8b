package state

import (
	"slices"
	"sort"
)

// hunksMax limits the hunks of one text or list. Beyond it, neighbouring hunks are merged with the elements between
// them.
const hunksMax = 1 << 10

// Hunk is a place in a text or list where elements were replaced.
type Hunk[E comparable] struct {
	Pos int // in the present order
	N   int // the number of inserted elements
	// The replaced elements are front, reversed, and then Back. So they can grow at both ends.
	front, Back []E
}

// End returns the position after the inserted elements.
func (k *Hunk[E]) End() int { return k.Pos + k.N }

// old returns the replaced elements.
func (k *Hunk[E]) old() []E {
	old := make([]E, 0, len(k.front)+len(k.Back))
	for _, e := range slices.Backward(k.front) {
		old = append(old, e)
	}
	return append(old, k.Back...)
}

// edits records how a text or list differs from an earlier state.
//
// Invariant: an unchanged element lies between any two hunks, and no hunk is empty.
type edits[E comparable] struct {
	list []Hunk[E]            // in order
	read func(pos, n int) []E // of the present elements
}

// touching returns the first hunk that ends at pos or after it.
func (e *edits[E]) touching(pos int) int {
	return sort.Search(len(e.list), func(i int) bool { return e.list[i].End() >= pos })
}

// insert notes that n elements have been inserted at pos.
func (e *edits[E]) insert(pos, n int) {
	i := e.touching(pos)
	if i == len(e.list) || e.list[i].Pos > pos {
		e.list = slices.Insert(e.list, i, Hunk[E]{Pos: pos})
	}
	e.list[i].N += n
	e.shift(i+1, n)
	e.join()
}

// shift moves the hunks from the i-th on.
func (e *edits[E]) shift(i, by int) {
	for ; i < len(e.list); i++ {
		e.list[i].Pos += by
	}
}

// delete notes that n elements from pos on will be deleted.
func (e *edits[E]) delete(pos, n int) {
	e.join()
	i, end := e.touching(pos), pos+n
	gone := e.read(pos, n)

	// A deletion that touches no hunk becomes a new one.
	if i == len(e.list) || e.list[i].Pos > end {
		e.list = slices.Insert(e.list, i, Hunk[E]{Pos: pos, Back: gone})
		e.shift(i+1, -n)
		return
	}

	// Otherwise the first hunk that it touches absorbs the deleted elements and all further hunks in the range. Deleted
	// elements that a hunk had inserted were not in the earlier state, so they only reduce the count of inserted ones.
	k := &e.list[i]
	if pos < k.Pos {
		for _, x := range slices.Backward(gone[:k.Pos-pos]) {
			k.front = append(k.front, x)
		}
	}
	// at is the end of the hunks absorbed so far, and kept counts their insertions that survive.
	at, kept := k.End(), k.N-max(0, min(end, k.End())-max(pos, k.Pos))
	last := i + 1
	for ; last < len(e.list) && e.list[last].Pos <= end; last++ {
		next := &e.list[last]
		k.Back = append(append(k.Back, gone[at-pos:next.Pos-pos]...), next.old()...)
		at = next.End()
		kept += next.N - (min(end, at) - next.Pos)
	}
	if at < end {
		k.Back = append(k.Back, gone[at-pos:]...)
	}

	k.Pos, k.N = min(k.Pos, pos), kept
	if k.N+len(k.front)+len(k.Back) > 0 { // else the deletion has cancelled the hunk's insertion
		i++
	}
	e.list = slices.Delete(e.list, i, last)
	e.shift(i, -n)
}

// join merges the hunks in pairs, if there are too many.
func (e *edits[E]) join() {
	if len(e.list) <= hunksMax {
		return
	}
	var list []Hunk[E]
	for pair := range slices.Chunk(e.list, 2) {
		k := pair[0]
		if len(pair) == 2 {
			next := &pair[1]
			k.Back = append(append(k.Back, e.read(k.End(), next.Pos-k.End())...), next.old()...)
			k.N = next.End() - k.Pos
		}
		list = append(list, k)
	}
	e.list = list
}

// whole returns the earlier content. n is the present length.
func (e *edits[E]) whole(n int) []E {
	var all []E
	at := 0
	for i := range e.list {
		k := &e.list[i]
		all = append(append(all, e.read(at, k.Pos-at)...), k.old()...)
		at = k.End()
	}
	return append(all, e.read(at, n-at)...)
}
