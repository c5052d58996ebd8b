package crdt

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/causal"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// step is the context of a commit that is being applied.
type step struct {
	history     *history
	commit      int
	unseen      []causal.Span // applied commits that are not its ancestors
	void        bool          // it only takes its place in the logs of texts and lists
	cleared     []*mapping    // the maps that it has cleared
	at          spot          // the location of the dots that it is editing
	rollbackLog *rollbackLog  // receives the dots that it removes, or nil
}

// saw reports whether the author had seen commit c.
func (s *step) saw(c int) bool {
	return !slices.ContainsFunc(s.unseen, func(u causal.Span) bool { return u.First <= c && c < u.End })
}

// dot is a value that a commit has written and no descendant of that commit has removed. A removed dot needs no
// tombstone: a remover is applied after all commits that it had seen, so a dot that arrives later was not seen and
// stays.
type dot struct {
	commit int
	value  string // or none
	delta  int64
}

// unseenDots returns the dots that the step's author had not seen. The others go into the rollback log.
func (s *step) unseenDots(dots []dot) []dot {
	var kept, lost []dot
	switch seen := func(d dot) bool { return s.saw(d.commit) }; {
	case !slices.ContainsFunc(dots, seen):
		return dots
	case !slices.ContainsFunc(dots, func(d dot) bool { return !seen(d) }):
		lost = dots
	default:
		for _, d := range dots {
			if seen(d) {
				lost = append(lost, d)
			} else {
				kept = append(kept, d)
			}
		}
	}
	if s.rollbackLog != nil {
		s.rollbackLog.put(loss{s.at, s.commit, lost})
	}
	return kept
}

// content is the value of an object. Each kind of object has an implementation.
type content interface {
	// do applies an operation of the kind.
	do(*step, commit.Op)
	// clear removes the content that the author had seen.
	clear(*step)
	// live reports whether readers see any content.
	live() bool
	// spent reports whether the object can be dropped without losing state that a merge needs.
	spent() bool
	// view returns the content as plain Go values.
	view(*history) any
	// dump appends all that replicas must agree on.
	dump(*history, []byte) []byte
}

// register is the content of a Register or MultiRegister. Its dots are the values that were set concurrently.
type register struct {
	dots  []dot
	multi bool
}

func (r *register) do(s *step, op commit.Op) {
	r.clear(s)
	r.dots = append(r.dots, dot{commit: s.commit, value: string(op.Data)})
}

// clear reuses the storage of a single dot, which may be allocated with the object and would otherwise hold the old
// value for ever.
func (r *register) clear(s *step) {
	if len(r.dots) == 1 && s.saw(r.dots[0].commit) {
		s.unseenDots([]dot{r.dots[0]})
		r.dots[0], r.dots = dot{}, r.dots[:0]
	}
	r.dots = s.unseenDots(r.dots)
}

func (r *register) live() bool  { return len(r.dots) > 0 }
func (r *register) spent() bool { return !r.live() }

// sorted returns the dots, the winner first.
func (r *register) sorted(h *history) []dot {
	return slices.SortedStableFunc(slices.Values(r.dots), func(a, b dot) int {
		switch {
		case a.commit == b.commit:
			return 0 // of the horizon: they are in order
		case h.beats(a.commit, b.commit):
			return -1
		}
		return 1
	})
}

// winner returns the encoded winning value of a live register.
func (r *register) winner(h *history) string {
	best := r.dots[0]
	for _, d := range r.dots[1:] {
		if h.beats(d.commit, best.commit) {
			best = d
		}
	}
	return best.value
}

// view returns the winning value or, for a MultiRegister, all values with the winner first.
func (r *register) view(h *history) any {
	if !r.multi {
		if !r.live() {
			return nil
		}
		return commit.Value([]byte(r.winner(h)))
	}
	dots := r.sorted(h)
	values := make([]any, len(dots))
	for i, d := range dots {
		values[i] = commit.Value([]byte(d.value))
	}
	return values
}

func (r *register) dump(h *history, b []byte) []byte {
	return dumpDots(h, b, r.fold(h, h.floor()).dots)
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

func (e *set) live() bool  { return len(e.elements) > 0 }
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
