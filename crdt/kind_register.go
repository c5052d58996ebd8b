package crdt

import (
	"reflect"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// Register edits a register.
type Register struct {
	tx     *Tx
	at     *path
	beside bool // it shares its keys with other kinds: see Tx.Field
}

// Register returns the single-value register under key.
func (m Keys) Register(key string) Register {
	return Register{tx: m.tx, at: m.child(key, commit.Register)}
}

// MultiRegister returns the multi-value register under key, which keeps all concurrent values.
func (m Keys) MultiRegister(key string) Register {
	return Register{tx: m.tx, at: m.child(key, commit.MultiRegister)}
}

// Set sets the value, which has one of the types that [Keys.Set] takes.
func (r Register) Set(v any) {
	if !r.beside {
		r.tx.replace(r.at)
	}
	r.tx.put(r.at, commit.OpSet, v)
}

// Clear removes the value, but no other kind under the same key. A concurrent Set survives.
func (r Register) Clear() { r.tx.clear(r.at) }

// Value returns the register's value; for a multi-value register, a []any with the winner
// first. ok is false if it is empty.
func (r Register) Value() (v any, ok bool) {
	if n := len(r.at.known().edits); n > 0 {
		v := commit.Value(r.tx.edits[r.at.edits[n-1]].op.Data)
		if r.at.name.kind == commit.MultiRegister {
			return []any{v}, true
		}
		return v, true
	}
	if c, ok := r.tx.have(r.at).(*register); ok && c.live() {
		return c.view(r.tx.doc.history), true
	}
	return nil, false
}

// register is the content of a Register or MultiRegister. Its dots are the values that were set concurrently.
type register struct {
	dots  []dot
	multi bool
}

// newRegister allocates the most frequent object at once, with room for its first value.
func newRegister(parent *object, n name) *object {
	all := new(struct {
		object   object
		register register
		first    [1]dot
	})
	all.register = register{dots: all.first[:0], multi: n.kind == commit.MultiRegister}
	all.object = object{name: n, parent: parent, content: &all.register}
	return &all.object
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
		r.dots[0] = dot{}
		r.dots = r.dots[:0]
	}
	r.dots = s.unseenDots(r.dots)
}

func (r *register) live() bool { return len(r.dots) > 0 }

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

func (r *register) foldInto(to *object, h *history) {
	to.content.(*register).dots = renumber(r.fold(h, h.graph.Len()-1).dots)
}

func (r *register) addBlobs(found *roots) {
	for _, d := range r.dots {
		found.add([]byte(d.value))
	}
}

func (r *register) encode(w *writer) {
	w.dots(r.dots, func(d dot) { w.b = pack.AppendSized(w.b, d.value) })
}

func (r *register) decode(from *restorer, _ *object, _ int) {
	r.dots = from.dots(r.dots, func(d *dot) { d.value = from.value() })
}

func (r *register) fork(to *copying, names []name) {
	if r.live() {
		to.add(names, commit.Op{Code: commit.OpSet, Data: []byte(r.winner(to.history))})
	}
}

func (r *register) revert(undo *reverting, tx *Tx, p *path, v revision) {
	h := undo.doc.history
	was := v.then.content.(*register)
	if !was.live() {
		tx.clear(p)
		return
	}
	if reflect.DeepEqual(r.view(h), was.view(h)) {
		return
	}
	value := was.winner(h)
	moved := undo.moveBack(tx, p, v.now, value)
	if !moved {
		tx.add(p, commit.Op{Code: commit.OpSet, Data: []byte(value)})
	}
}

func (r *register) overhead() int { return 0 }

func (r *register) liveAfter(_ *Tx, p *path) bool { return len(p.edits) > 0 || r.live() }

func (r *register) keepOlder(f *rollback, v revision) {
	v.then.content.(*register).dots = f.older(r.dots)
}

func (r *register) bringBack(l loss) { r.dots = append(r.dots, l.dots...) }

func (r *register) wasLive(_ *rollback, v revision) bool { return v.then.live() }

func (r *register) describe(h *history, d *Delta) { d.New = r.view(h) }

func (r *register) track(h *history, live bool) tracker { return trackValue(h, r, live) }

func (r *register) recall(f *rollback, v revision, live bool) (tracker, error) {
	return trackValue(f.doc.history, v.then.content, live), nil
}
