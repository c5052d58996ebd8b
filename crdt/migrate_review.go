package crdt

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
	"github.com/p2pnode/p2pnode/crdt/sequence"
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
	d := f.doc
	h := f.doc.history
	if !h.mayCorrect(d.author) {
		return nil
	}

	// The suspects are the late commits and those that they had not seen. A change of the membership or a migration
	// among them adds the void commits.
	suspects := slices.Concat(late, h.missedBy(late, func(int) bool { return true }))
	isCarry := func(n int) bool { return strings.HasPrefix(h.commitMarks[n], repair.CarryMark) }
	switch {
	case h.reviewed != h.membershipVersion(), slices.ContainsFunc(late, isCarry):
		suspects = h.unseenCommits(h.tips(), nil)
	case len(suspects) > 0 && h.Voids():
		changes := h.membershipChanges()
		if slices.ContainsFunc(suspects, func(n int) bool { return slices.Contains(changes, n) || f.markOf(n) != "" }) {
			suspects = append(suspects, h.Void(h.graph.Heads())...)
		}
	}

	// A critical commit has no concurrent one, and needs no correction. Any other is corrected by its author, and by
	// other members only if the author cannot.
	concerns := func(n int) bool {
		_, critical := h.graph.Critical(n)
		return !critical && (h.authorOf(n) == d.author || !h.mayCorrect(h.authorOf(n)))
	}
	repaired := make(map[string]bool) // the marks of named migrations
	for _, n := range suspects {
		if concerns(n) && f.markOf(n) != "" && f.markOf(n) != trailMark {
			marked = append(marked, n)
		}
		if !repair.IsRepair(h.commitMarks[n]) {
			continue
		}
		target, ok := h.number(repair.TargetOf(h.commitMarks[n]))
		if ok && concerns(target) && f.markOf(target) != "" {
			marked = append(marked, target)
		}
		if ok && repair.IsNamed(f.markOf(target)) {
			repaired[f.markOf(target)] = true
		}
	}

	// The repair of one run may call for an update by the steward of another.
	for n, mark := range h.commitMarks {
		if repaired[mark] && mark != repair.LineEndMark && concerns(n) {
			marked = append(marked, n)
		}
	}
	slices.Sort(marked)
	return slices.Compact(marked)
}

// correctMigrations returns the corrections that this replica owes after the late commits have arrived.
func (d *Doc) correctMigrations(late []int) (edits []edit, err error) {
	h := d.history
	f := &rollback{doc: d, from: d.source(nil)}
	tx := newTx(d)
	marked := f.toReview(late)
	h.reviewed = h.membershipVersion()
	if len(marked) == 0 && f.err == nil {
		return nil, nil
	}

	r := repairing{f, tx}
	complete := repair.Run(&repair.Doc{
		History: r,
		State:   r,
		Editor:  r,
		Graph:   &h.graph,
		IDs:     h.ids,
		Tips:    h.tips(),
		Author:  d.author,
		Writers: slices.DeleteFunc(slices.Clone(h.authors), func(a commit.Author) bool { return !h.mayCorrect(a) }),
	}, marked)

	// An unfinished or failed review makes a full one due.
	if !complete {
		h.reviewed = 0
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

// repairing gives package repair its access to a document.
type repairing struct {
	*rollback
	tx *Tx
}

func (r repairing) AuthorOf(n int) commit.Author     { return r.doc.history.authorOf(n) }
func (r repairing) Beats(a, b int) bool              { return r.doc.history.beats(a, b) }
func (r repairing) IsVoid(version []int, n int) bool { return r.doc.history.isVoid(version, n) }
func (r repairing) MarkOf(n int) string              { return r.markOf(n) }

func (r repairing) Ops(n int) *commit.Ops {
	_, ops, err := r.from.commit(r.doc.history.ids[n])
	if err != nil {
		r.fail(err)
		return new(commit.Ops)
	}
	return ops
}

func namesIn(path []repair.Name) (names []name) {
	for _, n := range path {
		names = append(names, name{n.Key, n.Kind})
	}
	return names
}

// pathKey identifies an object.
func pathKey(names []name) string {
	var path []repair.Name
	for _, n := range names {
		path = append(path, repair.Name{Key: n.key, Kind: n.kind})
	}
	return repair.PathKey(path)
}

func (r repairing) Object(path []repair.Name) *repair.Object {
	return r.doc.history.export(r.doc.root.descend(namesIn(path)))
}

// Content implements repair.State. It rebuilds the document at a version, and flattens its maps into leaves with their
// paths. Package repair learns from them which values an author had seen.
func (r repairing) Content(version []int) (leaves []repair.Leaf) {
	past, err := r.doc.at(version, r.from)
	if err != nil {
		r.fail(err)
		return nil
	}

	var add func(m *object, path []repair.Name)
	add = func(m *object, path []repair.Name) {
		for _, o := range m.content.(*mapping).sorted() {
			at := append(slices.Clip(path), repair.Name{Key: o.name.key, Kind: o.name.kind})
			if o.name.kind != commit.Map {
				leaves = append(leaves, past.history.export(o).Leaf(at))
			} else if !past.history.isDeleted(o) {
				add(o, at)
			}
		}
	}
	add(past.root, nil)
	return leaves
}

// export describes an object, which may be nil.
func (h *history) export(o *object) *repair.Object {
	if o == nil {
		return nil
	}
	export := func(dots []dot) (list []repair.Dot) {
		for _, d := range dots {
			list = append(list, repair.Dot{Commit: d.commit, Value: d.value, Delta: d.delta})
		}
		return list
	}
	found := &repair.Object{Kind: o.name.kind, Live: o.live(), Made: export(o.made)}
	switch c := o.content.(type) {
	case *sum:
		found.Dots = export(c.dots)
	case *register:
		found.Dots = export(c.sorted(h))
	case *text:
		found.Part = c.rope.Part
		found.Len = c.seq.Len()
	case *list:
		found.Part = func(pos, n int) string { return strings.Join(c.part(pos, n), "") }
		found.Len = c.seq.Len()
	}
	return found
}

func (r repairing) Lifetimes(path []repair.Name) []sequence.Lifetime {
	h := r.doc.history
	return r.doc.root.descend(namesIn(path)).order().seq.Lifetimes(&h.graph, h)
}

func (r repairing) Begin(path []repair.Name, mark string) bool {
	r.tx.mark = mark
	p := r.tx.pathOf(namesIn(path))
	return len(p.edits) == 0 && !p.cleared
}

func (r repairing) Add(path []repair.Name, op commit.Op) {
	switch p := r.tx.pathOf(namesIn(path)); op.Code {
	case commit.OpInsert:
		r.tx.insert(p, op.Pos, op.Count, op.Data)
	case commit.OpDelete:
		r.tx.delete(p, op.Pos, op.Count)
	case commit.OpClear:
		r.tx.clear(p)
	default:
		r.tx.add(p, op)
	}
}

func (r repairing) Rebase(path []repair.Name, theirs, edits []sequence.Run, edited []rune) {
	Text{r.tx, r.tx.pathOf(namesIn(path))}.carry(theirs, edits, edited)
}
