package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Diff returns the changes since a version. It reads the later commits and the content they
// deleted. It replays the whole history if a writer was removed since, or if a counter,
// register, set or map has changed and the version is too old.
func (d *Doc) Diff(since ...commit.ID) ([]Delta, error) {
	seen, err := d.version(since)
	if err != nil {
		return nil, fmt.Errorf("diff of %s: %w", d.id, err)
	}
	if len(since) == 0 && d.base != nil {
		return nil, fmt.Errorf("diff of %s: %w", d.id, ErrBeforeHorizon)
	}
	first, ok := d.changedFrom(seen)
	if !ok {
		return d.diffByReplay(seen)
	}
	f := &rollback{doc: d, touched: new(writeSet), judge: d.history, version: seen, first: first, from: d.source(nil)}
	unseen := d.history.unseenCommits(d.history.graph.Heads(), seen)
	if err := f.touched.load(f.from, unseen...); err != nil {
		return nil, fmt.Errorf("diff of %s: %w", d.id, err)
	}
	if err := f.find(); err != nil {
		return nil, fmt.Errorf("diff of %s: %w", d.id, err)
	}
	deltas, err := f.deltas(nil, nil, f.touched, d.root, f.root)
	if err != nil {
		return nil, fmt.Errorf("diff of %s: %w", d.id, err)
	}
	slices.SortFunc(deltas, Delta.compare)
	return deltas, nil
}

// nearMax is the number of later commits up to which Near reports true.
const nearMax = 1 << 10

// Near reports whether Diff is cheap: few commits follow the version, and only the content they
// deleted must be read from older ones. It is false while edits are unsealed.
func (d *Doc) Near(since ...commit.ID) bool {
	seen, err := d.version(since)
	if err != nil {
		return true // Diff fails at once
	}
	first, ok := d.changedFrom(seen)
	return ok && first >= max(d.rollbackLog.since, d.history.graph.Len()-nearMax)
}

// changedFrom returns the oldest commit that a version lacks. ok is false if the version cannot be derived from the
// present state: one of its commits has become void since, or edits are not sealed.
func (d *Doc) changedFrom(seen []int) (first int, ok bool) {
	h := d.history
	heads := h.graph.Heads()
	if d.open != nil {
		return 0, false
	}
	if h.Voids() {
		void := slices.DeleteFunc(h.Void(heads), func(c int) bool { return !h.graph.Contains(seen, c) })
		if !slices.Equal(void, h.Void(seen)) {
			return 0, false
		}
	}
	first = h.graph.Len()
	unseen, _ := h.graph.Diff(heads, seen)
	for _, s := range unseen {
		first = min(first, s.First)
	}
	return first, true
}

// diffByReplay returns the changes since a version by replaying it, and then the later commits.
func (d *Doc) diffByReplay(seen []int) ([]Delta, error) {
	from := d.source(nil)
	past, err := d.at(seen, from)
	if err != nil {
		return nil, err
	}
	past.Deltas()
	for _, n := range d.sorted(seen) {
		c, _, err := from.commit(d.history.ids[n])
		if err == nil {
			err = past.replay(from, c, d.history.ids[n])
		}
		if err != nil {
			return nil, err
		}
	}
	return past.Deltas(), nil
}

// deltas appends the changes of a map's touched children. The objects may be nil.
func (f *rollback) deltas(list []Delta, path []string, t *writeSet, now, then *object) ([]Delta, error) {
	for _, n := range t.names(now, then) {
		path := append(slices.Clip(path), n.key)
		is := now.child(n)
		was := then.child(n)
		t := t.at(n)
		v := newRevision(n, is, was, t)
		live := f.live(n, is, was, t)
		former, err := v.now.content.recall(f, v, live)
		if err != nil {
			return nil, err
		}
		before := &note{path: path, kind: n.kind, live: live, tracker: former}
		if delta, ok := before.delta(f.doc.history, is); ok {
			list = append(list, delta)
		}
		if n.kind == commit.Map {
			if list, err = f.deltas(list, path, t, is, was); err != nil {
				return nil, err
			}
		}
	}
	return list, nil
}
