package crdt

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/sequence"
)

// rollback computes an earlier state of the touched objects: at a version, or as if some commits had no effect. It
// works backwards from the present, so its cost depends on the commits since then, and not on the whole history.
type rollback struct {
	doc        *Doc
	touched    *writeSet
	judge      sequence.Judge // names the void commits of the version
	version    []int
	first      int // all commits before it are in the version, and have the effect that they have now
	from       *source
	transition *transition // of an undo, where texts and lists follow it instead of judge; else nil
	err        error       // the first of compare

	root  *object                     // has all that is touched but the elements of texts and lists
	parts map[*object][]sequence.Part // of texts and lists as they are now
	base  *object                     // the state that the history begins with, once it was needed
}

// A revision is a touched object in the present and in the earlier state. Neither is nil.
type revision struct {
	now, then *object
	touched   *writeSet
}

func newRevision(n name, now, then *object, t *writeSet) revision {
	return revision{now.orEmpty(n), then.orEmpty(n), t}
}

// find computes the earlier state into root. If the rollback log does not reach back far enough, it reads all commits.
func (f *rollback) find() error {
	d := f.doc
	f.root = newRoot()
	if f.touched.onlyOrdered() {
		return nil
	}
	if f.first < d.rollbackLog.since {
		return f.replayAll(nil)
	}
	f.keep(f.root, d.root, f.touched)
	for _, l := range d.rollbackLog.after(f.first) {
		if t := f.touched.find(l.object); t != nil && t.edited {
			f.bringBack(l)
		}
	}
	return f.replay(f.first, nil)
}

// replayAll replays all commits of the version on the touched objects. The rollback log may be nil.
func (f *rollback) replayAll(lost *rollbackLog) error {
	h, root, err := f.doc.origin()
	if err != nil {
		return err
	}
	begun := &rollback{first: h.graph.Len()}
	begun.keep(f.root, root, f.touched)
	return f.replay(begun.first, lost)
}

// keep copies the surviving dots that are older than commit first.
func (f *rollback) keep(to, now *object, t *writeSet) {
	to.made = f.older(now.made)
	now.content.keepOlder(f, revision{now, to, t})
}

// older returns the dots that are older than commit first.
func (f *rollback) older(dots []dot) []dot {
	return slices.DeleteFunc(slices.Clone(dots), func(d dot) bool { return d.commit >= f.first })
}

// bringBack restores the removed dots that are older than commit first.
func (f *rollback) bringBack(l loss) {
	l.dots = f.older(l.dots)
	if len(l.dots) == 0 {
		return
	}
	if o := f.object(l.object); l.made {
		o.made = append(o.made, l.dots...)
	} else {
		o.content.bringBack(l)
	}
}

// object returns the earlier state of one of the document's objects, and creates it if necessary.
func (f *rollback) object(o *object) *object {
	if o.parent == nil {
		return f.root
	}
	parent := f.object(o.parent)
	return parent.content.(*mapping).child(parent, o.name)
}

// replay replays the version's commits from first on. The rollback log may be nil.
func (f *rollback) replay(first int, lost *rollbackLog) error {
	h := f.doc.history
	void := f.judge.Void(f.version)
	heads := h.graph.Prefix(first) // of the commits before n
	for n := first; n < h.graph.Len(); n++ {
		parents := h.graph.Parents(nil, n)
		if _, is := slices.BinarySearch(void, n); !is && h.graph.Contains(f.version, n) {
			_, ops, err := f.from.commit(h.ids[n])
			if err != nil {
				return err
			}
			f.do(&step{history: h, commit: n, unseen: h.unseen(heads, parents), rollbackLog: lost}, ops)
		}
		heads = slices.DeleteFunc(heads, func(p int) bool { return slices.Contains(parents, p) })
		heads = append(heads, n)
	}
	return nil
}

// do applies those operations of a commit that affect touched objects.
func (f *rollback) do(s *step, ops *commit.Ops) {
	objects, touched := make([]*object, len(ops.Objects)), make([]*writeSet, len(ops.Objects))
	for i, o := range ops.Objects {
		parent, t := f.root, f.touched
		if o.Parent >= 0 {
			parent, t = objects[o.Parent], touched[o.Parent]
		}
		n := name{o.Key, o.Kind}
		if t == nil || t.at(n) == nil {
			continue
		}
		objects[i], touched[i] = parent.content.(*mapping).child(parent, n), t.at(n)
	}
	if !slices.ContainsFunc(objects, func(o *object) bool { return o != nil }) {
		return
	}
	for op := range ops.All() {
		if op.Object >= 0 && objects[op.Object] != nil && op.Code != commit.OpInsert && op.Code != commit.OpDelete {
			objects[op.Object].do(s, op)
		}
	}
}

// live reports whether a touched object was live in the earlier state, or whether an untouched one is live now.
func (f *rollback) live(n name, now, then *object, t *writeSet) bool {
	if t == nil {
		return now != nil && now.live()
	}
	made := now
	if t.made {
		made = then
	}
	if made != nil && len(made.made) > 0 {
		return true
	}
	v := newRevision(n, now, then, t)
	return v.now.content.wasLive(f, v)
}

// child returns a map's child with this name, or nil. The map may be nil.
func (o *object) child(n name) *object {
	if o == nil {
		return nil
	}
	return o.content.(*mapping).get(n)
}

// descend returns the object at a path below a map, or nil.
func (o *object) descend(path []name) *object {
	for _, n := range path {
		o = o.child(n)
	}
	return o
}

// compare returns the differences between a text or list and its earlier state.
func (f *rollback) compare(now *object) []sequence.Part {
	parts, ok := f.parts[now]
	if ok {
		return parts
	}
	if h := f.doc.history; f.transition == nil || f.touched.find(now).hidden {
		parts = now.order().seq.Parts(&h.graph, h, f.judge, f.version, f.first)
	} else {
		parts = now.content.(sequenceContent).afterTransition(f, now)
	}
	if f.parts == nil {
		f.parts = make(map[*object][]sequence.Part)
	}
	f.parts[now] = parts
	return parts
}

func (f *rollback) fail(err error) {
	f.err = cmp.Or(f.err, err)
}

// length returns the earlier length of a text or list.
func (f *rollback) length(now *object) int {
	n := 0
	for _, p := range f.compare(now) {
		if p.Was {
			n += p.N
		}
	}
	return n
}
