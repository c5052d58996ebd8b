package crdt

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// Set edits a set of values.
type Set struct {
	tx *Tx
	at *path
}

// Members returns the set under key.
func (m Keys) Members(key string) Set { return Set{m.tx, m.child(key, commit.Set)} }

// Add adds a value. It wins over a concurrent Remove.
func (s Set) Add(v any) {
	s.tx.replace(s.at)
	s.tx.put(s.at, commit.OpAdd, v)
}

// Remove removes a value.
func (s Set) Remove(v any) { s.tx.put(s.at, commit.OpRemove, v) }

// Has reports whether the set contains v.
func (s Set) Has(v any) bool {
	data, err := commit.AppendValue(nil, v)
	if err != nil {
		s.tx.fail("%w", err)
		return false
	}
	for _, i := range slices.Backward(s.at.known().edits) {
		if op := &s.tx.edits[i].op; string(op.Data) == string(data) {
			return op.Code == commit.OpAdd
		}
	}
	before, ok := s.tx.have(s.at).(*set)
	return ok && len(before.elements[string(data)]) > 0
}

// Values returns the set's values, sorted by their encoding.
func (s Set) Values() []any {
	elements := make(map[string]bool)
	if before, ok := s.tx.have(s.at).(*set); ok {
		for e := range before.elements {
			elements[e] = true
		}
	}
	for _, op := range s.tx.ops(s.at) {
		if op.Code == commit.OpAdd {
			elements[string(op.Data)] = true
		} else {
			delete(elements, string(op.Data))
		}
	}
	return values(slices.Sorted(maps.Keys(elements)))
}

// set is the content of a Set. An element is present while it has dots, so an addition wins over a concurrent removal.
type set struct{ elements map[string][]dot }

func (e *set) do(s *step, op commit.Op) {
	s.at.element = string(op.Data)
	dots := s.unseenDots(e.elements[string(op.Data)])
	if op.Code == commit.OpAdd {
		dots = append(dots, dot{commit: s.commit})
	}
	e.put(string(op.Data), dots)
}

func (e *set) put(element string, dots []dot) {
	if len(dots) == 0 {
		delete(e.elements, element)
		return
	}
	e.elements[element] = dots
}

func (e *set) clear(s *step) {
	for element, dots := range e.elements {
		s.at.element = element
		e.put(element, s.unseenDots(dots))
	}
}

func (e *set) live() bool { return len(e.elements) > 0 }

func (e *set) spent() bool { return !e.live() }

// sorted returns the elements in the order of their bytes.
func (e *set) sorted() []string { return slices.Sorted(maps.Keys(e.elements)) }

func (e *set) view(*history) any { return values(e.sorted()) }

func (e *set) dump(h *history, b []byte) []byte {
	for _, v := range e.sorted() {
		b = pack.AppendSized(b, v)
		b = dumpDots(h, b, h.first(e.elements[v], h.floor()))
	}
	return b
}

func (e *set) overhead() int { return elementWeight * len(e.elements) }

func (e *set) liveAfter(tx *Tx, p *path) bool { return len(Set{tx, p}.Values()) > 0 }

func (e *set) addBlobs(found *roots) {
	for element := range e.elements {
		found.add([]byte(element))
	}
}

func (e *set) encode(w *writer) {
	w.uint(len(e.elements))
	for _, element := range e.sorted() {
		w.b = pack.AppendSized(w.b, element)
		w.dots(e.elements[element], nil)
	}
}

func (e *set) decode(r *restorer, _ *object, _ int) {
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

func (e *set) foldInto(to *object, h *history) {
	for element, dots := range e.elements {
		to.content.(*set).elements[element] = renumber(h.first(dots, h.graph.Len()-1))
	}
}

func (e *set) fork(to *copying, names []name) {
	for _, element := range e.sorted() {
		to.add(names, commit.Op{Code: commit.OpAdd, Data: []byte(element)})
	}
}

func (e *set) has(element string) bool { return len(e.elements[element]) > 0 }

// touched returns the touched elements in order. For a cleared set these are the elements of both states.
func (e *set) touched(v revision) []string {
	if !v.touched.cleared {
		return slices.Sorted(maps.Keys(v.touched.elements))
	}
	all := maps.Clone(e.elements)
	maps.Copy(all, v.then.content.(*set).elements)
	return slices.Sorted(maps.Keys(all))
}

func (e *set) keepOlder(f *rollback, v revision) {
	for _, element := range e.touched(v) {
		v.then.content.(*set).put(element, f.older(e.elements[element]))
	}
}

func (e *set) bringBack(l loss) { e.elements[l.element] = append(e.elements[l.element], l.dots...) }

func (e *set) wasLive(_ *rollback, v revision) bool {
	for element := range e.elements {
		if !v.touched.has(element) {
			return true
		}
	}
	return v.then.live()
}

func (e *set) revert(_ *reverting, tx *Tx, p *path, v revision) {
	for _, element := range e.touched(v) {
		switch has, had := e.has(element), v.then.content.(*set).has(element); {
		case had && !has:
			tx.add(p, commit.Op{Code: commit.OpAdd, Data: []byte(element)})
		case has && !had:
			tx.add(p, commit.Op{Code: commit.OpRemove, Data: []byte(element)})
		}
	}
}

func (e *set) describe(_ *history, d *Delta) { d.Added = values(e.sorted()) }

func (e *set) track(*history, bool) tracker { return make(setTracker) }

func (e *set) recall(_ *rollback, v revision, _ bool) (tracker, error) {
	had := make(setTracker)
	had.keep(v.then.content.(*set), e.touched(v)...)
	return had, nil
}

// setTracker records whether a set had each element that may have changed.
type setTracker map[string]bool

// keep records whether a set has these elements, unless that is recorded already.
func (had setTracker) keep(s *set, elements ...string) {
	for _, e := range elements {
		if _, ok := had[e]; !ok {
			had[e] = s.has(e)
		}
	}
}

func (had setTracker) watch(o *object, op commit.Op) {
	if op.Code == commit.OpClear {
		had.detach(o)
	} else if op.Code != commit.OpMake {
		had.keep(o.content.(*set), string(op.Data))
	}
}

func (had setTracker) detach(o *object) { had.keep(o.content.(*set), o.content.(*set).sorted()...) }

// adopt records the elements that detach has not seen as absent.
func (had setTracker) adopt(o *object) { had.keep(new(set), o.content.(*set).sorted()...) }

func (had setTracker) release(*object) {}

func (had setTracker) report(_ *history, o *object, d *Delta) {
	for _, e := range slices.Sorted(maps.Keys(had)) {
		switch has := o.content.(*set).has(e); {
		case has && !had[e]:
			d.Added = append(d.Added, commit.Value([]byte(e)))
		case had[e] && !has:
			d.Gone = append(d.Gone, commit.Value([]byte(e)))
		}
	}
}
