package crdt

import (
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// A review finds the corrections that migrations lack. They follow from the commits alone, earlier corrections
// included, so a review may be late or repeated. Arrivals decide only which migrations are worth a look.

// membershipChanges returns the commits that may have voided or restored others.
func (h *history) membershipChanges() (commits []int) {
	for _, r := range h.removed {
		commits = append(commits, r.commit)
	}
	if h.private != nil {
		for _, a := range h.private.amendments {
			commits = append(commits, a.commit)
		}
	}
	return commits
}

// membershipVersion grows with each of the membershipChanges, and is never 0.
func (h *history) membershipVersion() int {
	if h.private != nil {
		return 1 + len(h.private.amendments)
	}
	return 1 + len(h.removed)
}

// mayCorrect reports whether an author's replica makes corrections. The recovery key has none.
func (h *history) mayCorrect(a commit.Author) bool {
	_, hasCommitted := h.known[a]
	role := h.roleNow(a)
	return hasCommitted && (role == commit.Write || manages(role))
}

// toReview returns the marked commits that this replica may have to correct, ascending. After a change of the
// membership, a replay as when keys arrive, or a rival's carry, it considers all. Otherwise it considers those that the
// late commits hold, cross or build on.
func (f *rollback) toReview(late []int) (marked []int) {
	d, h := f.doc, f.doc.history
	if !h.mayCorrect(d.author) {
		return nil
	}
	suspects := slices.Concat(late, h.missedBy(late, func(int) bool { return true }))
	isCarry := func(n int) bool { return strings.HasPrefix(h.commitMarks[n], carryMark) }
	switch {
	case h.reviewed != h.membershipVersion(), slices.ContainsFunc(late, isCarry):
		suspects = h.unseenCommits(h.tips(), nil)
	case len(suspects) > 0 && h.Voids():
		changes := h.membershipChanges()
		if slices.ContainsFunc(suspects, func(n int) bool { return slices.Contains(changes, n) || f.markOf(n) != "" }) {
			suspects = append(suspects, h.Void(h.graph.Heads())...)
		}
	}
	concerns := func(n int) bool {
		_, critical := h.graph.Critical(n)
		return !critical && (h.authorOf(n) == d.author || !h.mayCorrect(h.authorOf(n)))
	}
	for _, n := range suspects {
		if concerns(n) && f.markOf(n) != "" && f.markOf(n) != trailMark {
			marked = append(marked, n)
		}
		if target, ok := h.targetOf(h.commitMarks[n]); ok && concerns(target) && f.markOf(target) != "" {
			marked = append(marked, target)
		}
	}
	slices.Sort(marked)
	return slices.Compact(marked)
}

// targetOf returns the first commit of the changeset that a repair names in its mark.
func (h *history) targetOf(mark string) (n int, ok bool) {
	if !isRepair(mark) {
		return 0, false
	}
	_, text, _ := strings.Cut(mark, ":")
	c, _ := cid.Decode(text) // any other text gives the zero ID
	id, _ := commit.IDOf(c)
	return h.number(id)
}

// changesetsAround loads all commits between the critical ones around each marked commit, and all later marked ones.
func (f *rollback) changesetsAround(marked []int) changesets {
	h := f.doc.history
	all := changesets{make(map[int]*changeset), make(map[string][]*changeset)}
	oldest, _ := h.graph.Base(marked[0])
	for n := oldest + 1; n < h.graph.Len(); n++ {
		if mark := f.markOf(n); mark != "" && mark != trailMark {
			all.load(f, n)
		}
	}
	next := 1
	for _, n := range marked {
		before, after := h.graph.Base(n)
		for next = max(next, before+1); next < after; next++ {
			if f.markOf(next) == "" {
				all.load(f, next)
			}
		}
	}
	return all
}

// correctMigrations returns the corrections that this replica owes after the late commits have arrived.
func (d *Doc) correctMigrations(late []int) (edits []edit, err error) {
	h, f, tx := d.history, &rollback{doc: d, from: d.source(nil)}, newTx(d)
	marked := f.toReview(late)
	h.reviewed = h.membershipVersion()
	var all changesets
	if len(marked) > 0 {
		all = f.changesetsAround(marked)
	}
	for _, n := range marked {
		own := all.byCommit[n]
		if own == nil || own.first() != n {
			continue
		}
		for _, e := range own.effects {
			c := &correction{rollback: f, all: all, tx: tx, own: own, path: e.path, target: d.root.descend(e.path)}
			c.correct()
		}
	}
	if f.err != nil {
		h.reviewed = 0
		return nil, f.err
	}
	for _, e := range tx.edits {
		edits = appendPieces(edits, e)
	}
	return edits, tx.err
}
