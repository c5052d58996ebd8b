package state

import (
	"reflect"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Register is the content of a Register or MultiRegister. Its dots are the values that were set concurrently.
type Register struct {
	Dots  []Dot
	multi bool
}

// newRegister allocates the most frequent object at once, with room for its first value.
func newRegister(parent *Object, n Name) *Object {
	all := new(struct {
		object   Object
		register Register
		first    [1]Dot
	})
	all.register = Register{Dots: all.first[:0], multi: n.Kind == commit.MultiRegister}
	all.object = Object{Name: n, Parent: parent, Content: &all.register}
	return &all.object
}

func (r *Register) do(s *Step, op commit.Op) {
	r.clear(s)
	r.Dots = append(r.Dots, Dot{Commit: s.commit, Value: string(op.Data)})
}

// clear reuses the storage of a single dot, which may be allocated with the object and would otherwise hold the old
// value for ever.
func (r *Register) clear(s *Step) {
	if len(r.Dots) == 1 && s.saw(r.Dots[0].Commit) {
		s.unseenDots([]Dot{r.Dots[0]})
		r.Dots[0] = Dot{}
		r.Dots = r.Dots[:0]
	}
	r.Dots = s.unseenDots(r.Dots)
}

func (r *Register) Live() bool { return len(r.Dots) > 0 }

func (r *Register) Spent() bool { return !r.Live() }

// Sorted returns the dots, the winner first.
func (r *Register) Sorted(h *history.History) []Dot {
	return slices.SortedStableFunc(slices.Values(r.Dots), func(a, b Dot) int {
		switch {
		case a.Commit == b.Commit:
			return 0 // of the horizon: they are in order
		case h.Beats(a.Commit, b.Commit):
			return -1
		}
		return 1
	})
}

// Winner returns the encoded winning value of a live register.
func (r *Register) Winner(h *history.History) string {
	best := r.Dots[0]
	for _, d := range r.Dots[1:] {
		if h.Beats(d.Commit, best.Commit) {
			best = d
		}
	}
	return best.Value
}

// WrittenBy returns the commit whose value a live register shows.
func (o *Object) WrittenBy(h *history.History) int { return o.Content.(*Register).Sorted(h)[0].Commit }

// View returns the winning value or, for a MultiRegister, all values with the winner first.
func (r *Register) View(h *history.History) any {
	if !r.multi {
		if !r.Live() {
			return nil
		}
		return commit.Value([]byte(r.Winner(h)))
	}
	dots := r.Sorted(h)
	values := make([]any, len(dots))
	for i, d := range dots {
		values[i] = commit.Value([]byte(d.Value))
	}
	return values
}

func (r *Register) dump(h *history.History, floor int, b []byte) []byte {
	return dumpDots(h, b, r.fold(h, floor).Dots)
}

// fold keeps, of the dots up to a horizon, only those that readers see, the winner first.
func (r *Register) fold(h *history.History, horizon int) *Register {
	old, rest := until(r.Dots, horizon)
	old = (&Register{Dots: old}).Sorted(h)
	if !r.multi {
		old = old[:min(1, len(old))]
	}
	for i := range old {
		old[i].Commit = horizon
	}
	return &Register{Dots: append(old, rest...), multi: r.multi}
}

func (r *Register) foldInto(to *Object, h *history.History) {
	to.Content.(*Register).Dots = renumber(r.fold(h, h.Graph.Len()-1).Dots)
}

func (r *Register) addBlobs(found *Roots) {
	for _, d := range r.Dots {
		found.Add([]byte(d.Value))
	}
}

func (r *Register) encode(w *writer) {
	w.dots(r.Dots, func(d Dot) { w.Data = pack.AppendSized(w.Data, d.Value) })
}

func (r *Register) decode(from *restorer, _ *Object, _ int) {
	r.Dots = from.dots(r.Dots, func(d *Dot) { d.Value = from.value() })
}

// Recreate leaves out the losing values.
func (r *Register) Recreate(h *history.History) []commit.Op {
	if !r.Live() {
		return nil
	}
	return []commit.Op{{Code: commit.OpSet, Data: []byte(r.Winner(h))}}
}

func (r *Register) Revert(h *history.History, v Revision) []commit.Op {
	was := v.Then.Content.(*Register)
	if !was.Live() {
		return []commit.Op{{Code: commit.OpClear}}
	}
	if reflect.DeepEqual(r.View(h), was.View(h)) {
		return nil
	}
	return was.Recreate(h)
}

func (r *Register) LiveAfter(ops []commit.Op) bool { return len(ops) > 0 || r.Live() }

func (r *Register) overhead() int { return 0 }

func (r *Register) keepOlder(f *Rollback, v Revision) {
	v.Then.Content.(*Register).Dots = f.older(r.Dots)
}

func (r *Register) bringBack(l loss) { r.Dots = append(r.Dots, l.dots...) }

func (r *Register) wasLive(_ *Rollback, v Revision) bool { return v.Then.Live() }

func (r *Register) describe(h *history.History, d *Delta) { d.New = r.View(h) }

func (r *Register) track(h *history.History, live bool) tracker { return trackValue(h, r, live) }

func (r *Register) recall(f *Rollback, v Revision, live bool) (tracker, error) {
	return trackValue(f.state.history, v.Then.Content, live), nil
}
