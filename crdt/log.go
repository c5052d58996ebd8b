package crdt

import (
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
)

// At returns an immutable view of the document at a version: heads and their ancestors. It
// equals a replica that received only those commits. Roles are the version's too: a writer's
// commits are void only if it includes the writer's removal. Without heads the document is
// empty or, after compaction, the error is [ErrBeforeHorizon].
//
// At replays the version's commits. The result's heads are unsigned.
func (d *Doc) At(heads ...commit.ID) (*Doc, error) {
	version, err := d.version(heads)
	if err != nil {
		return nil, fmt.Errorf("version of %s: %w", d.id, err)
	}
	if len(heads) == 0 && d.base != nil {
		return nil, fmt.Errorf("version of %s: %w", d.id, ErrBeforeHorizon)
	}
	from := d.source(nil)
	past, err := d.at(version, from)
	if err != nil {
		return nil, err
	}
	if _, err := past.enforceHorizons(from); err != nil {
		return nil, err
	}
	past.merge()
	return past, nil
}

// version returns the numbers of commits.
func (d *Doc) version(ids []commit.ID) ([]int, error) {
	version, ok := d.history.numbered(ids)
	if !ok && d.base != nil {
		return nil, fmt.Errorf("%w, or %w", ErrMissing, ErrBeforeHorizon)
	}
	if !ok {
		return nil, ErrMissing
	}
	return version, nil
}

// at returns the document as of a version. An empty version yields the base.
func (d *Doc) at(version []int, from *source) (*Doc, error) {
	past := d.blank()
	spans, _ := d.history.graph.Diff(version, nil)
	var ids []commit.ID
	for _, s := range slices.Backward(spans) {
		ids = append(ids, d.history.ids[s.First:s.End]...)
	}
	if err := past.rebuild(ids, from); err != nil {
		return nil, err
	}
	past.merge()
	past.broken = fmt.Errorf("change %s: %w", d.id, ErrPast)
	return past, nil
}

// Entry is a commit in the log.
type Entry struct {
	ID      commit.ID
	Author  commit.Author
	Gen     uint64
	Wall    uint64 // Unix milliseconds, by the author's clock
	Parents []commit.ID
	// Void means that the commit has no effect because its author was removed.
	Void bool
	// Locked means that the commit has no effect yet, because it or an ancestor lacks its key.
	Locked bool
	// Deltas are the commit's changes. Only Log sets them.
	Deltas []Delta
}

// Commits yields the commits after a version, or all commits. Replicas with the same commits
// use the same order: parents before children, one branch at a time.
func (d *Doc) Commits(since ...commit.ID) iter.Seq2[Entry, error] {
	since = slices.Clone(since)
	return func(yield func(Entry, error) bool) {
		seen, err := d.version(since)
		if err != nil {
			yield(Entry{}, fmt.Errorf("log of %s: %w", d.id, err))
			return
		}
		from := d.source(nil)
		for _, n := range d.sorted(seen) {
			e, _, err := d.entry(n, from)
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// Log is like Commits, with each commit's deltas. Applied in order, they turn the version into
// the current document. The deltas of a writer's removal revert the commits that it voids.
func (d *Doc) Log(since ...commit.ID) iter.Seq2[Entry, error] {
	since = slices.Clone(since)
	return func(yield func(Entry, error) bool) {
		seen, err := d.version(since)
		var past *Doc
		if err == nil {
			past, err = d.at(seen, d.source(nil))
		}
		if err != nil {
			yield(Entry{}, fmt.Errorf("log of %s: %w", d.id, err))
			return
		}
		past.Deltas()
		from := d.source(nil)
		for _, n := range d.sorted(seen) {
			e, c, err := d.entry(n, from)
			if err == nil {
				err = past.replay(from, c, e.ID)
			}
			e.Deltas = past.Deltas()
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// sorted returns the commits that a version lacks, in an order on which all replicas agree.
func (d *Doc) sorted(seen []int) []int {
	h := d.history
	heads := h.graph.Heads()
	if d.open != nil {
		heads = d.open.parents
	}
	if len(seen) == 0 && d.base != nil {
		seen = []int{0}
	}
	unseen, _ := h.graph.Diff(heads, seen)
	return h.graph.Sorted(unseen, func(a, b int) bool { return h.ids[a].Compare(h.ids[b]) < 0 })
}

// entry returns the Entry of commit n.
func (d *Doc) entry(n int, from *source) (Entry, *commit.Commit, error) {
	h := d.history
	_, c, err := from.decode(h.ids[n])
	if err != nil {
		return Entry{}, nil, fmt.Errorf("log of %s: %w", d.id, err)
	}
	e := Entry{ID: h.ids[n], Author: c.Author, Gen: c.Gen, Wall: c.Wall, Void: h.isVoid(h.graph.Heads(), n), Locked: h.private.isLocked(n)}
	for _, p := range c.Parents {
		e.Parents = append(e.Parents, p.ID)
	}
	return e, c, nil
}

// replay applies a commit that was validated before, and whose parents are applied.
func (d *Doc) replay(from *source, c *commit.Commit, id commit.ID) error {
	a := applying{doc: d, report: new(Report)}
	if err := a.reapply(from, c, id); err != nil {
		return err
	}
	if a.stale() {
		if err := d.rebuild(d.history.ids, from); err != nil {
			return err
		}
	}
	d.merge()
	return nil
}

func (a *applying) reapply(from *source, c *commit.Commit, id commit.ID) (err error) {
	h, w := a.doc.history, &waiter{id: id, commit: c}
	parents := h.parents(c)
	if c.Envelope == nil {
		ops, err := parseOps(c)
		if err == nil {
			a.apply(w, parents, h.roleOf(c, parents), ops)
		}
		return err
	}
	control, err := commit.ParseControl(c)
	if err == nil && !c.Envelope.IsEdit() {
		w.block, err = from.block(id)
	}
	if err == nil {
		a.applyPrivate(w, parents, control)
	}
	return err
}

// VoidEdit returns the author's latest edit among some commits and their ancestors that a removal or demotion has
// voided. ok is false if there is none.
func (d *Doc) VoidEdit(heads ...commit.ID) (id commit.ID, ok bool, err error) {
	h, version := d.history, d.knownNumbers(heads)
	for _, n := range slices.Backward(h.Void(h.graph.Heads())) {
		if h.authorOf(n) != d.author || !h.graph.Contains(version, n) {
			continue
		}
		edits, err := d.edited(n)
		if err != nil {
			return id, false, fmt.Errorf("read void commits of %s: %w", d.id, err)
		}
		mark := (&rollback{doc: d, from: d.source(nil)}).markOf(n)
		if edits && mark != trailMark && !repair.IsRepair(mark) {
			return h.ids[n], true, nil
		}
	}
	return id, false, nil
}
