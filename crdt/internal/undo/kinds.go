package undo

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// An undo brings back the kind that its commit had replaced, unless that would hide a later write.
// Then the undo of that later write brings it back.

// wouldHide reports whether an object that is gone would, if it came back, hide another kind under its
// key that was written after the undone commits. t, now and then are of its map.
func (r *reverting) wouldHide(p *edit.Path, t *state.WriteSet, now, then *state.Object) bool {
	if o := now.Child(p.Name); o != nil && o.Live() {
		return false
	}
	for k := p.Name.Kind + 1; k <= state.LastKind; k++ {
		n := state.Name{Key: p.Name.Key, Kind: k}
		if o := now.Child(n); o != nil && o.Live() && r.Live(n, o, then.Child(n), t.At(n)) && r.editedSince(o) {
			return true
		}
	}
	return false
}

// editedSince reports whether a commit that stays in effect, and that the undone commits had not seen,
// was about an object.
func (r *reverting) editedSince(o *state.Object) bool {
	h := r.doc.History
	void := r.Judge.Void(r.Version)
	later := h.UnseenCommits(r.Version, r.targets[len(r.targets)-1:])
	later = slices.DeleteFunc(later, func(n int) bool { return history.Has(void, n) })
	var touched state.WriteSet
	if err := touched.Load(r.doc, later...); err != nil {
		r.Fail(err)
		return false
	}
	return touched.Find(o) != nil
}

// touchHidden adds to an undo's touched objects those that later undos may have left out by wouldHide.
func (r *reverting) touchHidden() error {
	h := r.doc.History
	var undone state.WriteSet
	for _, n := range r.transition.from.skipped {
		if len(h.Undos[n]) > 0 || h.AuthorOf(n) == r.doc.Author { // own undos come in order, and leave nothing out
			continue
		}
		if err := undone.Load(r.doc, n); err != nil {
			return err
		}
	}
	addHidden(r.Touched, &undone, r.doc.State.Root)
	return nil
}

// addHidden adds to t the objects that an earlier undo could not bring back, because they would have hidden another kind
// under the same key. Such an object was cleared by an undone commit and is still gone, and t touches that other kind.
// now is the present map, and may be nil.
func addHidden(t, undone *state.WriteSet, now *state.Object) {
	for n, below := range undone.Below {
		o := now.Child(n)
		if t.Below[n] != nil {
			if n.Kind == commit.Map {
				addHidden(t.Below[n], below, o)
			}
			continue
		}
		for k := n.Kind + 1; k <= state.LastKind; k++ {
			if below.Cleared && t.Below[state.Name{Key: n.Key, Kind: k}] != nil && (o == nil || !o.Live()) {
				t.Below[n] = &state.WriteSet{Edited: true, Cleared: true, Made: true, Hidden: true}
			}
		}
	}
}
