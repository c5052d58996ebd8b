package core

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Rollback returns a rollback to a version that lacks no commit before first.
func (d *Doc) Rollback(version []int, first int) *state.Rollback {
	return d.State.Rollback(d, version, first)
}

// Diff returns the changes since a version: by a rollback if it can, and else by a replay.
func (d *Doc) Diff(since []commit.ID) ([]state.Delta, error) {
	seen, err := d.version("diff of", since)
	if err != nil {
		return nil, err
	}
	first, ok := d.ChangedFrom(seen)
	if !ok {
		return d.diffByReplay(seen)
	}

	f := d.Rollback(seen, first)
	unseen := d.History.UnseenCommits(d.History.Graph.Heads(), seen)
	if err := f.Touched.Load(d, unseen...); err != nil {
		return nil, fmt.Errorf("diff of %s: %w", d.ID, err)
	}
	deltas, err := f.Deltas()
	if err != nil {
		return nil, fmt.Errorf("diff of %s: %w", d.ID, err)
	}
	return deltas, nil
}

// nearMax is the number of later commits up to which Near reports true.
const nearMax = 1 << 10

// Near reports whether Diff is cheap: few commits follow the version, and only the content they
// deleted must be read from older ones. It is false while edits are unsealed.
func (d *Doc) Near(since []commit.ID) bool {
	seen, err := d.History.Version(since)
	if err != nil {
		return true // Diff fails at once
	}
	first, ok := d.ChangedFrom(seen)
	return ok && first >= max(d.State.RollsBackTo(), d.History.Graph.Len()-nearMax)
}

// ChangedFrom returns the oldest commit that a version lacks. ok is false if the version cannot be derived from the
// present state: one of its commits has become void since, or edits are not sealed.
func (d *Doc) ChangedFrom(seen []int) (first int, ok bool) {
	h := d.History
	heads := h.Graph.Heads()
	if h.IsOpen() {
		return 0, false
	}
	if d.Rules.Voids() {
		void := slices.DeleteFunc(d.Rules.Void(heads), func(c int) bool { return !h.Graph.Contains(seen, c) })
		if !slices.Equal(void, d.Rules.Void(seen)) {
			return 0, false
		}
	}
	first = h.Graph.Len()
	unseen, _ := h.Graph.Diff(heads, seen)
	for _, s := range unseen {
		first = min(first, s.First)
	}
	return first, true
}

// diffByReplay returns the changes since a version by replaying it, and then the later commits.
func (d *Doc) diffByReplay(seen []int) ([]state.Delta, error) {
	from := d.Source()
	past, err := d.at(seen, from)
	if err != nil {
		return nil, err
	}
	past.State.Deltas()
	for _, n := range d.sorted(seen) {
		c, err := from.decode(d.History.IDs[n])
		if err == nil {
			err = past.repeat(c, from)
		}
		if err != nil {
			return nil, err
		}
	}
	return past.State.Deltas(), nil
}

// Runs compares a text or list, which may be nil, with its state at a version.
func (d *Doc) Runs(o *state.Object, heads []commit.ID) ([]sequence.Run, error) {
	if d.History.IsOpen() {
		return nil, history.ErrOpen
	}
	version, err := d.History.Version(heads)
	if err != nil {
		return nil, err
	}
	first, ok := d.ChangedFrom(version)
	if !ok || len(version) == 0 {
		return nil, fmt.Errorf("the version is empty, or a removal has voided part of it: %w", history.ErrMissing)
	}
	if o == nil || !o.Name.Ordered() {
		return nil, nil
	}
	return o.Sequence().Runs(&d.History.Graph, d.Rules, version, first), nil
}
