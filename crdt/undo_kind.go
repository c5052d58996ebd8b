package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// An undo brings back the kind that its commit had replaced, unless that would hide a later write.
// Then the undo of that later write brings it back.

// wouldHide reports whether an object that is gone would, if it came back, hide another kind under its
// key that was written after the undone commits. t, now and then are of its map.
func (r *reverting) wouldHide(p *path, t *writeSet, now, then *object) bool {
	if o := now.child(p.name); o != nil && o.live() {
		return false
	}
	for k := p.name.kind + 1; k <= lastKind; k++ {
		n := name{p.name.key, k}
		if o := now.child(n); o != nil && o.live() && r.live(n, o, then.child(n), t.at(n)) && r.editedSince(o) {
			return true
		}
	}
	return false
}

// editedSince reports whether a commit that stays in effect, and that the undone commits had not seen,
// was about an object.
func (r *reverting) editedSince(o *object) bool {
	h := r.doc.history
	void := r.judge.Void(r.version)
	later := h.unseenCommits(r.version, r.targets[len(r.targets)-1:])
	later = slices.DeleteFunc(later, func(n int) bool { return sortedHas(void, n) })
	var touched writeSet
	if err := touched.load(r.from, later...); err != nil {
		r.fail(err)
		return false
	}
	return touched.find(o) != nil
}

// touchHidden adds to an undo's touched objects those that later undos may have left out by wouldHide.
func (f *rollback) touchHidden() error {
	h := f.doc.history
	var undone writeSet
	for _, n := range f.transition.from.skipped {
		if len(h.undos[n]) > 0 || h.authorOf(n) == f.doc.author { // own undos come in order, and leave nothing out
			continue
		}
		if err := undone.load(f.from, n); err != nil {
			return err
		}
	}
	f.touched.addHidden(&undone, f.doc.root)
	return nil
}

// addHidden adds the objects of a map, which may be nil, that undone commits had cleared, that are
// still gone, and whose key is touched under a kind that they would hide.
func (t *writeSet) addHidden(undone *writeSet, now *object) {
	for n, u := range undone.below {
		o := now.child(n)
		if t.below[n] != nil {
			if n.kind == commit.Map {
				t.below[n].addHidden(u, o)
			}
			continue
		}
		for k := n.kind + 1; k <= lastKind; k++ {
			if u.cleared && t.below[name{n.key, k}] != nil && (o == nil || !o.live()) {
				t.below[n] = &writeSet{edited: true, cleared: true, made: true, hidden: true}
			}
		}
	}
}
