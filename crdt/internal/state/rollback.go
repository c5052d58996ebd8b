package state

import (
	"cmp"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// Commits reads the history that a state has come from.
type Commits interface {
	// Ops returns the operations of commit n.
	Ops(n int) (*commit.Ops, error)
	// Origin returns a new copy of the root that the history begins with, and the number of commits that it stands for.
	Origin() (root *Object, begun int)
}

// Rollback computes an earlier state of the touched objects: at a version, or as if some commits had no effect. It
// works backwards from the present, so its cost depends on the commits since then, and not on the whole history.
type Rollback struct {
	Touched *WriteSet
	Judge   sequence.Judge // names the void commits of the version
	Version []int
	First   int // all commits before it are in the version, and have the effect that they have now
	// Align, unless it is nil, replaces the Judge for texts and lists. It returns the differences between one of them and
	// its earlier state.
	Align func(now *Object) []sequence.Part

	Root *Object // after Find: all that is touched but the elements of texts and lists
	Err  error   // the first that was passed to Fail

	state *State
	from  Commits
	parts map[*Object][]sequence.Part // of texts and lists as they are now
	base  *Object                     // the state that the history begins with, once it was needed

	insertions map[int]map[string][]commit.Op // see insertionsOf
}

// Rollback returns a rollback to a version that lacks no commit before first. Nothing is touched yet, and the judge is
// the state's own.
func (st *State) Rollback(from Commits, version []int, first int) *Rollback {
	return &Rollback{Touched: new(WriteSet), Judge: st.judge, Version: version, First: first, state: st, from: from}
}

// A Revision is a touched object in the present and in the earlier state. Neither is nil.
type Revision struct {
	Now, Then *Object
	Touched   *WriteSet
}

// NewRevision puts empty objects in the place of nil ones.
func NewRevision(n Name, now, then *Object, t *WriteSet) Revision {
	return Revision{now.orEmpty(n), then.orEmpty(n), t}
}

// Find computes the earlier state into Root. If the rollback log does not reach back far enough, it reads all commits.
func (f *Rollback) Find() error {
	st := f.state
	f.Root = NewRoot()
	if f.Touched.OnlyOrdered() {
		return nil
	}
	if f.First < st.rollbackLog.since {
		return f.replayAll(nil)
	}
	f.keep(f.Root, st.Root, f.Touched)
	for _, l := range st.rollbackLog.after(f.First) {
		if t := f.Touched.Find(l.object); t != nil && t.Edited {
			f.bringBack(l)
		}
	}
	return f.replay(f.First, nil)
}

// replayAll replays all commits of the version on the touched objects. The rollback log may be nil.
func (f *Rollback) replayAll(lost *rollbackLog) error {
	root, first := f.from.Origin()
	begun := &Rollback{First: first}
	begun.keep(f.Root, root, f.Touched)
	return f.replay(begun.First, lost)
}

// keep copies the surviving dots that are older than commit first.
func (f *Rollback) keep(to, now *Object, t *WriteSet) {
	to.Made = f.older(now.Made)
	now.Content.keepOlder(f, Revision{now, to, t})
}

// older returns the dots that are older than commit first.
func (f *Rollback) older(dots []Dot) []Dot {
	return slices.DeleteFunc(slices.Clone(dots), func(d Dot) bool { return d.Commit >= f.First })
}

// bringBack restores the removed dots that are older than commit first.
func (f *Rollback) bringBack(l loss) {
	l.dots = f.older(l.dots)
	if len(l.dots) == 0 {
		return
	}
	if o := f.object(l.object); l.made {
		o.Made = append(o.Made, l.dots...)
	} else {
		o.Content.bringBack(l)
	}
}

// object returns the earlier state of one of the document's objects, and creates it if necessary.
func (f *Rollback) object(o *Object) *Object {
	if o.Parent == nil {
		return f.Root
	}
	parent := f.object(o.Parent)
	return parent.Content.(*Map).child(parent, o.Name)
}

// replay replays the version's commits from first on. The rollback log may be nil.
func (f *Rollback) replay(first int, lost *rollbackLog) error {
	h := f.state.history
	void := f.Judge.Void(f.Version)
	counts := func(n int) bool { return !history.Has(void, n) && h.Graph.Contains(f.Version, n) }
	for n, unseen := range h.UnseenFrom(first, counts) {
		ops, err := f.from.Ops(n)
		if err != nil {
			return err
		}
		f.do(&Step{history: h, commit: n, unseen: unseen, rollbackLog: lost}, ops)
	}
	return nil
}

// do applies those operations of a commit that affect touched objects.
func (f *Rollback) do(s *Step, ops *commit.Ops) {
	objects, touched := make([]*Object, len(ops.Objects)), make([]*WriteSet, len(ops.Objects))
	for i, o := range ops.Objects {
		parent, t := f.Root, f.Touched
		if o.Parent >= 0 {
			parent, t = objects[o.Parent], touched[o.Parent]
		}
		n := Name{o.Key, o.Kind}
		if t == nil || t.At(n) == nil {
			continue
		}
		objects[i], touched[i] = parent.Content.(*Map).child(parent, n), t.At(n)
	}
	if !slices.ContainsFunc(objects, func(o *Object) bool { return o != nil }) {
		return
	}
	for op := range ops.All() {
		if op.Object >= 0 && objects[op.Object] != nil && !isOnElements(op.Code) {
			objects[op.Object].do(s, op)
		}
	}
}

func isOnElements(c commit.Code) bool {
	return c.MakesElements() || c == commit.OpDelete || c == commit.OpRevert
}

// Live reports whether a touched object was live in the earlier state, or whether an untouched one is live now.
func (f *Rollback) Live(n Name, now, then *Object, t *WriteSet) bool {
	if t == nil {
		return now != nil && now.Live()
	}
	made := now
	if t.Made {
		made = then
	}
	if made != nil && len(made.Made) > 0 {
		return true
	}
	v := NewRevision(n, now, then, t)
	return v.Now.Content.wasLive(f, v)
}

// compare returns the differences between a text or list and its earlier state.
func (f *Rollback) compare(now *Object) []sequence.Part {
	parts, ok := f.parts[now]
	if ok {
		return parts
	}
	if f.Align == nil || f.Touched.Find(now).Hidden {
		parts = now.Sequence().Parts(&f.state.history.Graph, f.state.judge, f.Judge, f.Version, f.First)
	} else {
		parts = f.Align(now)
	}
	if f.parts == nil {
		f.parts = make(map[*Object][]sequence.Part)
	}
	f.parts[now] = parts
	return parts
}

// Check returns an error if the earlier content of a text or list cannot be read.
func (f *Rollback) Check(now *Object) (err error) {
	if now.Name.Kind == commit.Text {
		_, err = TextElements(f, now).Hunks()
	} else {
		_, err = ListElements(f, now).Hunks()
	}
	return err
}

// Fail keeps the first error. err may be nil.
func (f *Rollback) Fail(err error) {
	f.Err = cmp.Or(f.Err, err)
}

// length returns the earlier length of a text or list.
func (f *Rollback) length(now *Object) int {
	n := 0
	for _, p := range f.compare(now) {
		if p.Was {
			n += p.N
		}
	}
	return n
}

// Edits yields the operations of commit n on objects, with their paths. A commit that cannot be read fails the rollback.
func (f *Rollback) Edits(n int) iter.Seq2[[]Name, commit.Op] {
	ops, err := f.from.Ops(n)
	if err != nil {
		f.Fail(err)
		ops = new(commit.Ops)
	}
	return Edits(ops)
}

// Edits yields a commit's operations on objects, with their paths.
func Edits(ops *commit.Ops) iter.Seq2[[]Name, commit.Op] {
	return func(yield func([]Name, commit.Op) bool) {
		for op := range ops.All() {
			if op.Object >= 0 && !yield(NamesOf(ops.Objects, op.Object), op) {
				return
			}
		}
	}
}

// Deltas returns the changes of the touched objects since the earlier state, in the order of [State.Deltas].
func (f *Rollback) Deltas() ([]Delta, error) {
	if err := f.Find(); err != nil {
		return nil, err
	}
	deltas, err := f.deltas(nil, nil, f.Touched, f.state.Root, f.Root)
	slices.SortFunc(deltas, Delta.Compare)
	return deltas, err
}

// deltas appends the changes of a map's touched children. The objects may be nil.
func (f *Rollback) deltas(list []Delta, path []string, t *WriteSet, now, then *Object) ([]Delta, error) {
	for _, n := range t.Names(now, then) {
		path := append(slices.Clip(path), n.Key)
		is := now.Child(n)
		was := then.Child(n)
		t := t.At(n)
		v := NewRevision(n, is, was, t)
		live := f.Live(n, is, was, t)
		former, err := v.Now.Content.recall(f, v, live)
		if err != nil {
			return nil, err
		}
		before := &note{path: path, kind: n.Kind, live: live, tracker: former}
		if delta, ok := before.delta(f.state.history, is); ok {
			list = append(list, delta)
		}
		if n.Kind == commit.Map {
			if list, err = f.deltas(list, path, t, is, was); err != nil {
				return nil, err
			}
		}
	}
	return list, nil
}
