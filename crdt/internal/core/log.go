package core

import (
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Entry is a commit in the log.
type Entry struct {
	ID       commit.ID
	Commit   *commit.Commit
	Void     bool
	Repeated bool
	Locked   bool
	Deltas   []state.Delta // only Log sets them
}

// Commits yields the commits after a version, in an order on which all replicas agree. An error ends them.
func (d *Doc) Commits(since []commit.ID) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		seen, err := d.History.Version(since)
		if err != nil {
			yield(Entry{}, fmt.Errorf("log of %s: %w", d.ID, err))
			return
		}
		for _, n := range d.sorted(seen) {
			e, _, err := d.entry(n)
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// Log is like Commits, with each commit's deltas.
func (d *Doc) Log(since []commit.ID) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		seen, err := d.History.Version(since)
		var past *Doc
		if err == nil {
			past, err = d.Replay(seen)
		}
		if err != nil {
			yield(Entry{}, fmt.Errorf("log of %s: %w", d.ID, err))
			return
		}

		past.State.Deltas()
		for _, n := range d.sorted(seen) {
			e, c, err := d.entry(n)
			if err == nil {
				err = past.repeat(c, d.Source())
			}
			e.Deltas = past.State.Deltas()
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// sorted returns the sealed commits that a version lacks, in an order on which all replicas agree.
func (d *Doc) sorted(seen []int) []int {
	h := d.History
	heads := h.Graph.Heads()
	if h.IsOpen() {
		heads = h.Graph.Parents(nil, h.Count())
	}
	if len(seen) == 0 && h.Compacted() {
		seen = []int{0}
	}
	return h.Sorted(h.Unseen(heads, seen))
}

// entry returns the Entry of commit n.
func (d *Doc) entry(n int) (Entry, history.Received, error) {
	c, err := d.Source().decode(d.History.IDs[n])
	if err != nil {
		return Entry{}, c, fmt.Errorf("log of %s: %w", d.ID, err)
	}
	repeated := d.Rules.Ledger().IsRepeated(n)
	return Entry{ID: c.ID, Commit: c.Commit, Void: repeated || d.IsVoid(n), Repeated: repeated, Locked: d.Rules.IsLocked(n)}, c, nil
}

// VoidEdit returns the author's latest edit among some commits and their ancestors that a removal or demotion has
// voided. ok is false if there is none.
func (d *Doc) VoidEdit(heads []commit.ID) (id commit.ID, ok bool, err error) {
	h, version := d.History, d.History.Known(heads)
	for _, n := range slices.Backward(d.Rules.Void(h.Graph.Heads())) {
		if h.AuthorOf(n) != d.Author || !h.Graph.Contains(version, n) {
			continue
		}
		edits, err := d.Edited(n)
		if err != nil {
			return id, false, fmt.Errorf("read void commits of %s: %w", d.ID, err)
		}
		m := d.Reader().Marker(n)
		if edits && m != marker.Trail && !marker.IsRepair(m) {
			return h.IDs[n], true, nil
		}
	}
	return id, false, nil
}
