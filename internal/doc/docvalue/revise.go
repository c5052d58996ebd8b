package docvalue

import "slices"

// A Revision is a text or string of the document, with the value that an edit puts in its place.
type Revision struct {
	Keys   []string // its path in terms of package crdt
	Stored *Node
	Given  *Node // nil if the edit removes it
}

// Characters returns the content of a text or string.
func (n *Node) Characters() (s string, ok bool) {
	if n.Type() == Text {
		return n.String(), true
	}
	s, ok = n.Scalar().(string)
	return s, ok
}

// Revise returns v with f's results in place of the texts of the present value, and of the strings that v turns into
// texts. It leaves out a text that is the whole value, if v is none: the edit then names the text in order to replace it.
func (t Target) Revise(v *Node, f func(Revision) *Node) *Node {
	if t.Value().Type() == Text && v.Type() != Text {
		return v
	}
	keys := t.path
	if !t.namesItems() {
		_, keys = t.base.Find(t.path...)
	}
	return Revision{slices.Concat(t.writer.path, keys), t.Value(), v}.each(f)
}

// each applies f to the texts in r.Stored, and returns r.Given with its results.
func (r Revision) each(f func(Revision) *Node) *Node {
	if _, ok := r.Stored.Characters(); ok {
		if r.Stored.Type() != Text && r.Given.Type() != Text {
			return r.Given
		}
		return f(r)
	}

	result := r.Given
	for key, stored := range r.Stored.All() {
		_, keys := r.Stored.Find(key)
		given := r.Given.Get(key)
		if v := (Revision{slices.Concat(r.Keys, keys), stored, given}).each(f); v != given {
			result = result.With(key, v)
		}
	}
	return result
}
