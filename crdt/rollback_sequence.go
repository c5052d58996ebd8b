package crdt

import (
	"fmt"
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// inserted reads elements of a text or list, including deleted ones, from the commits that inserted them.
type inserted[E comparable] struct {
	rollback *rollback
	object   *object // as it is now
	names    []name  // that lead to it
	read     func(o *object, pos, n int) []E
	split    func(op commit.Op) []E // returns the elements of an insertion

	// The elements that were read last, which have numbers from first on.
	first int
	list  []E
}

// names returns the names that lead to the object.
func (o *object) names() []name {
	if o.parent == nil {
		return nil
	}
	return append(o.parent.names(), o.name)
}

// hunks returns the differences between the present text or list and its earlier state.
func (i *inserted[E]) hunks() (list []hunk[E], err error) {
	pos, open := 0, false
	for _, p := range i.rollback.compare(i.object) {
		if p.Is && p.Was {
			pos, open = pos+p.N, false
			continue
		}
		if !open {
			list, open = append(list, hunk[E]{pos: pos}), true
		}
		k := &list[len(list)-1]
		if p.Is {
			k.n += p.N
			pos += p.N
		} else if k.back, err = i.append(k.back, p.First, p.N); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// append appends n elements from a number on.
func (i *inserted[E]) append(to []E, first, n int) ([]E, error) {
	for end := first + n; first < end; {
		if first < i.first || first >= i.first+len(i.list) {
			if err := i.load(first); err != nil {
				return nil, fmt.Errorf("read deleted content of %s: %w", i.rollback.doc.id, err)
			}
		}
		part := i.list[first-i.first:]
		part = part[:min(len(part), end-first)]
		to = append(to, part...)
		first += len(part)
	}
	return to, nil
}

// load reads all elements that were inserted by the same commit as this one.
func (i *inserted[E]) load(element int) error {
	f := i.rollback
	seq := &i.object.order().seq
	c, first, end := seq.Made(element)
	i.first, i.list = first, nil
	if c < 0 {
		return i.loadBase(end)
	}
	h := f.doc.history
	_, ops, err := f.from.commit(h.ids[c])
	if err != nil {
		return err
	}
	i.take(ops, math.MaxInt)
	if len(i.list) != end-first {
		// Some insertions were beyond the elements that the author can have seen, and were ignored: see ordered.do.
		i.take(ops, seq.KnownTo(c, h.unseen(h.graph.Prefix(c), h.graph.Parents(nil, c))))
	}
	if len(i.list) != end-first {
		return fmt.Errorf("commit %s has inserted %d elements, not %d: %w", h.ids[c], len(i.list), end-first, ErrInvalid)
	}
	return nil
}

// take lists the elements that a commit has inserted, if its author had seen known elements.
func (i *inserted[E]) take(ops *commit.Ops, known int) {
	i.list = nil
	for op := range ops.All() {
		if op.Code == commit.OpInsert && op.Pos-len(i.list) <= known && slices.Equal(namesOf(ops.Objects, op.Object), i.names) {
			i.list = append(i.list, i.split(op)...)
		}
	}
}

// loadBase reads the n elements with which the history begins.
func (i *inserted[E]) loadBase(n int) error {
	f := i.rollback
	if f.base == nil {
		_, root, err := f.doc.origin()
		if err != nil {
			return err
		}
		f.base = root
	}
	i.list = i.read(f.base.descend(i.names), 0, n)
	return nil
}

// namesOf returns the names that lead to an object of a commit.
func namesOf(objects []commit.Object, i int) []name {
	if i < 0 {
		return nil
	}
	o := objects[i]
	return append(namesOf(objects, o.Parent), name{o.Key, o.Kind})
}
