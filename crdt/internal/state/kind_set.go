package state

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Set is the content of a Set. An element is present while it has dots, so an addition wins over a concurrent removal.
type Set struct{ elements map[string][]Dot }

func (e *Set) do(s *Step, op commit.Op) {
	s.at.element = string(op.Data)
	dots := s.unseenDots(e.elements[string(op.Data)])
	if op.Code == commit.OpAdd {
		dots = append(dots, Dot{Commit: s.commit})
	}
	e.put(string(op.Data), dots)
}

func (e *Set) put(element string, dots []Dot) {
	if len(dots) == 0 {
		delete(e.elements, element)
		return
	}
	e.elements[element] = dots
}

func (e *Set) clear(s *Step) {
	for element, dots := range e.elements {
		s.at.element = element
		e.put(element, s.unseenDots(dots))
	}
}

func (e *Set) Live() bool { return len(e.elements) > 0 }

func (e *Set) Spent() bool { return !e.Live() }

// sorted returns the elements in the order of their bytes.
func (e *Set) sorted() []string { return slices.Sorted(maps.Keys(e.elements)) }

func (e *Set) View(*history.History) any { return Values(e.sorted()) }

func (e *Set) dump(h *history.History, floor int, b []byte) []byte {
	for _, v := range e.sorted() {
		b = pack.AppendSized(b, v)
		b = dumpDots(h, b, mergeUntil(e.elements[v], floor))
	}
	return b
}

func (e *Set) overhead() int { return elementWeight * len(e.elements) }

// After returns the encoded elements after some further operations, sorted. The set may be nil.
func (e *Set) After(ops []commit.Op) []string {
	elements := make(map[string]bool)
	if e != nil {
		for element := range e.elements {
			elements[element] = true
		}
	}
	for _, op := range ops {
		if op.Code == commit.OpAdd {
			elements[string(op.Data)] = true
		} else {
			delete(elements, string(op.Data))
		}
	}
	return slices.Sorted(maps.Keys(elements))
}

func (e *Set) LiveAfter(ops []commit.Op) bool { return len(e.After(ops)) > 0 }

func (e *Set) addBlobs(found *Roots) {
	for element := range e.elements {
		found.Add([]byte(element))
	}
}

func (e *Set) encode(w *writer) {
	w.Uint(len(e.elements))
	for _, element := range e.sorted() {
		w.Data = pack.AppendSized(w.Data, element)
		w.dots(e.elements[element], nil)
	}
}

func (e *Set) decode(r *restorer, _ *Object, _ int) {
	last := ""
	for range r.Count(3) {
		element := r.value()
		dots := r.dots(nil, nil)
		if element <= last || len(dots) == 0 {
			r.Fail("element %q", element)
			return
		}
		e.elements[element] = dots
		last = element
	}
}

func (e *Set) foldInto(to *Object, h *history.History) {
	for element, dots := range e.elements {
		to.Content.(*Set).elements[element] = renumber(mergeUntil(dots, h.Graph.Len()-1))
	}
}

func (e *Set) Recreate(*history.History) (ops []commit.Op) {
	for _, element := range e.sorted() {
		ops = append(ops, commit.Op{Code: commit.OpAdd, Data: []byte(element)})
	}
	return ops
}

func (e *Set) Revert(_ *history.History, v Revision) (ops []commit.Op) {
	for _, element := range e.touched(v) {
		switch has, had := e.Has(element), v.Then.Content.(*Set).Has(element); {
		case had && !has:
			ops = append(ops, commit.Op{Code: commit.OpAdd, Data: []byte(element)})
		case has && !had:
			ops = append(ops, commit.Op{Code: commit.OpRemove, Data: []byte(element)})
		}
	}
	return ops
}

// Has reports whether the set has an encoded element.
func (e *Set) Has(element string) bool { return len(e.elements[element]) > 0 }

// touched returns the touched elements in order. For a cleared set these are the elements of both states.
func (e *Set) touched(v Revision) []string {
	if !v.Touched.Cleared {
		return slices.Sorted(maps.Keys(v.Touched.elements))
	}
	all := maps.Clone(e.elements)
	maps.Copy(all, v.Then.Content.(*Set).elements)
	return slices.Sorted(maps.Keys(all))
}

func (e *Set) keepOlder(f *Rollback, v Revision) {
	for _, element := range e.touched(v) {
		v.Then.Content.(*Set).put(element, f.older(e.elements[element]))
	}
}

func (e *Set) bringBack(l loss) { e.elements[l.element] = append(e.elements[l.element], l.dots...) }

func (e *Set) wasLive(_ *Rollback, v Revision) bool {
	for element := range e.elements {
		if !v.Touched.has(element) {
			return true
		}
	}
	return v.Then.Live()
}

func (e *Set) describe(_ *history.History, d *Delta) { d.Added = Values(e.sorted()) }

func (e *Set) track(*history.History, bool) tracker { return make(setTracker) }

func (e *Set) recall(_ *Rollback, v Revision, _ bool) (tracker, error) {
	had := make(setTracker)
	had.keep(v.Then.Content.(*Set), e.touched(v)...)
	return had, nil
}

// setTracker records whether a set had each element that may have changed.
type setTracker map[string]bool

// keep records whether a set has these elements, unless that is recorded already.
func (had setTracker) keep(s *Set, elements ...string) {
	for _, e := range elements {
		if _, ok := had[e]; !ok {
			had[e] = s.Has(e)
		}
	}
}

func (had setTracker) watch(o *Object, op commit.Op) {
	if op.Code == commit.OpClear {
		had.detach(o)
	} else if op.Code != commit.OpMake {
		had.keep(o.Content.(*Set), string(op.Data))
	}
}

func (had setTracker) detach(o *Object) { had.keep(o.Content.(*Set), o.Content.(*Set).sorted()...) }

// adopt records the elements that detach has not seen as absent.
func (had setTracker) adopt(o *Object) { had.keep(new(Set), o.Content.(*Set).sorted()...) }

func (had setTracker) release(*Object) {}

func (had setTracker) report(_ *history.History, o *Object, d *Delta) {
	for _, e := range slices.Sorted(maps.Keys(had)) {
		switch has := o.Content.(*Set).Has(e); {
		case has && !had[e]:
			d.Added = append(d.Added, commit.Value([]byte(e)))
		case had[e] && !has:
			d.Gone = append(d.Gone, commit.Value([]byte(e)))
		}
	}
}
