package crdt

import "slices"

// fold returns a copy of the object with all content attributed to commit 0. The newest commit of h
// is the horizon.
func (o *object) fold(parent *object, h *history) *object {
	f := newObject(parent, o.name)
	f.made = renumber(h.first(o.made, h.graph.Len()-1))
	o.content.foldInto(f, h)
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

// encodeFolded returns a folded root as a snapshot holds it.
func encodeFolded(root *object) []byte {
	w := &writer{number: []int32{0}}
	w.graph.Add()
	w.mapping(root.content.(*mapping))
	return w.b
}
