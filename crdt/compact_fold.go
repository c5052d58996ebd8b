package crdt

import "slices"

// fold returns a copy of the object with all content attributed to commit 0. The newest commit of h
// is the horizon.
func (o *object) fold(parent *object, h *history) *object {
	f := newObject(parent, o.name)
	last := h.graph.Len() - 1
	f.made = renumber(h.first(o.made, last))
	switch c := o.content.(type) {
	case *mapping:
		for _, child := range c.sorted() {
			f.content.(*mapping).add(child.fold(f, h))
		}
	case *sum:
		f.content = &sum{dots: renumber(c.fold(h, last).dots)}
	case *register:
		f.content = &register{dots: renumber(c.fold(h, last).dots), multi: c.multi}
	case *set:
		for e, dots := range c.elements {
			f.content.(*set).elements[e] = renumber(h.first(dots, last))
		}
	case *text:
		t := f.content.(*text)
		t.seq.Begin(c.seq.Len())
		t.rope.Insert(0, []byte(c.rope.String()))
	case *list:
		l := f.content.(*list)
		l.seq.Begin(c.seq.Len())
		l.values.insert(0, c.part(0, c.values.n))
	}
	return f
}

// renumber returns a copy of the dots, attributed to commit 0.
func renumber(dots []dot) []dot {
	dots = slices.Clone(dots)
	for i := range dots {
		dots[i].commit = 0
	}
	return dots
}

// until splits dots into those up to a horizon, which every later commit has seen, and the rest.
func until(dots []dot, horizon int) (old, rest []dot) {
	for _, d := range dots {
		if d.commit <= horizon {
			old = append(old, d)
		} else {
			rest = append(rest, d)
		}
	}
	return old, rest
}

// first merges the dots up to a horizon into one. It suits dots that carry no value.
func (h *history) first(dots []dot, horizon int) []dot {
	old, rest := until(dots, horizon)
	if len(old) == 0 {
		return dots
	}
	return append([]dot{{commit: horizon}}, rest...)
}

// fold keeps, of the dots up to a horizon, only those that readers see, the winner first.
func (r *register) fold(h *history, horizon int) *register {
	old, rest := until(r.dots, horizon)
	old = (&register{dots: old}).sorted(h)
	if !r.multi {
		old = old[:min(1, len(old))]
	}
	for i := range old {
		old[i].commit = horizon
	}
	return &register{dots: append(old, rest...), multi: r.multi}
}

// encodeFolded returns a folded root as a snapshot holds it.
func encodeFolded(root *object) []byte {
	w := &writer{number: []int32{0}}
	w.graph.Add()
	w.mapping(root.content.(*mapping))
	return w.b
}
