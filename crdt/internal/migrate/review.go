// Package migrate decides when the migrations of a document need a repair, and gives package repair, which computes
// it, its access to the document.
//
// A migration is edits that several members may make concurrently, and that must count once. It has commits of its
// own: see package marker. A review finds the repairs that migrations lack. Arrivals decide only which migrations are
// worth a look.
//
// Read review.go first.
//
// Invariant: the repairs follow from the commits alone, earlier repairs included, so a review may be late or repeated.
package migrate

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// never is the membership version of a replica that owes a review of all migrations.
const never = 0

// Reviewer reviews the migrations of one document.
type Reviewer struct {
	doc      *core.Doc
	texts    *richtext.Texts
	reviewed int // the membershipVersion at the last review of all migrations
}

// NewReviewer returns a Reviewer. Call Reset after each replay of the document.
func NewReviewer(d *core.Doc, texts *richtext.Texts) *Reviewer {
	v := &Reviewer{doc: d, texts: texts}
	if d.IsRestored() { // a review would read the commits that the snapshot spares
		v.reviewed = v.membershipVersion()
	}
	return v
}

// Reset makes the next review cover all migrations.
func (v *Reviewer) Reset() { v.reviewed = never }

// membershipVersion grows with each change of the membership, and is never [never].
func (v *Reviewer) membershipVersion() int { return 1 + v.doc.Rules.ChangeCount() }

// mayCorrect reports whether an author's replica makes corrections. The recovery key has none.
func (v *Reviewer) mayCorrect(a commit.Author) bool {
	_, hasCommitted := v.doc.History.Last(a)
	role := v.doc.Rules.Role(a)
	return hasCommitted && (role == commit.Write || rules.Manages(role))
}

// IsDue reports whether Correct may have something to do after the late commits have arrived. If not, the migrations
// count as reviewed.
func (v *Reviewer) IsDue(late []int) bool {
	read := v.doc.Reader()
	if len(v.toReview(read, late)) > 0 || len(v.contested(late)) > 0 || read.Err != nil {
		return true
	}
	v.reviewed = v.membershipVersion()
	return false
}

// toReview returns the marked commits that this replica may have to correct, ascending. After a change of the
// membership, a replay as when keys arrive, or a rival's carry, it considers all. Otherwise it considers those that the
// late commits hold, cross or build on.
func (v *Reviewer) toReview(read *core.Reader, late []int) (marked []int) {
	d := v.doc
	h := d.History
	known := d.Markers()
	if !v.mayCorrect(d.Author) {
		return nil
	}

	// The suspects are the late commits and those that they had not seen. A change of the membership or a migration
	// among them adds the void commits.
	suspects := slices.Concat(late, h.MissedBy(late, func(int) bool { return true }))
	isCarry := func(n int) bool { return strings.HasPrefix(known.Of(n), marker.Carry) }
	switch {
	case v.reviewed != v.membershipVersion(), slices.ContainsFunc(late, isCarry):
		suspects = h.UnseenCommits(d.Rules.Tips(), nil)
	case len(suspects) > 0 && d.Rules.Voids():
		changes := d.Rules.Changes()
		if slices.ContainsFunc(suspects, func(n int) bool { return slices.Contains(changes, n) || read.Marker(n) != "" }) {
			suspects = append(suspects, d.Rules.Void(h.Graph.Heads())...)
		}
	}

	// A critical commit has no concurrent one, and needs no correction. Any other is corrected by its author, and by
	// other members only if the author cannot.
	concerns := func(n int) bool {
		_, critical := h.Graph.Critical(n)
		return !critical && (h.AuthorOf(n) == d.Author || !v.mayCorrect(h.AuthorOf(n)))
	}
	repaired := make(map[string]bool) // the markers of named migrations
	for _, n := range suspects {
		if concerns(n) && read.Marker(n) != "" && read.Marker(n) != marker.Trail {
			marked = append(marked, n)
		}
		if !marker.IsRepair(known.Of(n)) {
			continue
		}
		target, ok := h.Number(repair.TargetOf(known.Of(n)))
		if ok && concerns(target) && read.Marker(target) != "" {
			marked = append(marked, target)
		}
		if ok && marker.IsNamed(read.Marker(target)) {
			repaired[read.Marker(target)] = true
		}
	}

	// The repair of one run may call for an update by the steward of another.
	for n, m := range known.All() {
		if repaired[m] && m != marker.LineEnd && concerns(n) {
			marked = append(marked, n)
		}
	}

	isMerge := func(n int) bool { return receipt.IsAnyMerge(known.Of(n)) }
	if v.reviewed != v.membershipVersion() || slices.ContainsFunc(late, isMerge) {
		marked = append(marked, v.lostMerges(read)...)
	}
	slices.Sort(marked)
	return slices.Compact(marked)
}

// lostMerges returns the first commits of the merges of twins that this replica may have to withdraw. They need no
// concurrent commit: a later merge can bring a receipt that beats theirs, or a line that users have deleted from them.
func (v *Reviewer) lostMerges(read *core.Reader) (firsts []int) {
	d := v.doc
	h := d.History
	for _, record := range receipt.All(d.State.Root, d.ID) {
		for _, r := range record.Lost {
			n, m := r.Commit, record.Marker(r.Key)
			if n <= 0 || read.Marker(n) != m {
				continue
			}
			for read.Marker(h.Graph.Parents(nil, n)[0]) == m {
				n = h.Graph.Parents(nil, n)[0]
			}
			hasMarked := r.Withdrawer > 0 && h.AuthorOf(r.Withdrawer) == d.Author
			if h.AuthorOf(n) == d.Author || !v.mayCorrect(h.AuthorOf(n)) || hasMarked {
				firsts = append(firsts, n)
			}
		}
	}
	return firsts
}

// contested returns the commits that replace elements by index and have a concurrent one, ascending: the late ones, or
// all if a full review is due. Every writer corrects them.
func (v *Reviewer) contested(late []int) (replacing []int) {
	d := v.doc
	if v.reviewed != v.membershipVersion() {
		late = d.Markers().Replacements()
	}
	for _, n := range late {
		if !d.Markers().Replaces(n) {
			continue
		}
		if _, critical := d.History.Graph.Critical(n); !critical && v.mayCorrect(d.Author) {
			replacing = append(replacing, n)
		}
	}
	slices.Sort(replacing)
	return replacing
}

// Correct returns the corrections that this replica owes after the late commits have arrived.
func (v *Reviewer) Correct(late []int) ([]edit.Edit, error) {
	d := v.doc
	read := d.Reader()
	marked, replacing := v.toReview(read, late), v.contested(late)
	v.reviewed = v.membershipVersion()
	if len(marked)+len(replacing) == 0 && read.Err == nil {
		return nil, nil
	}

	r := repairing{Reader: read, doc: d, texts: v.texts, tx: edit.NewTx(d)}
	doc := &repair.Doc{
		History: r,
		State:   r,
		Editor:  r,
		Graph:   &d.History.Graph,
		IDs:     d.History.IDs,
		Tips:    d.Rules.Tips(),
		Author:  d.Author,
		Writers: slices.DeleteFunc(slices.Clone(d.History.Authors()), func(a commit.Author) bool { return !v.mayCorrect(a) }),
	}
	complete := repair.Run(doc, marked)
	complete = repair.Slots(doc, replacing) && complete

	// An unfinished or failed review makes a full one due.
	if !complete || read.Err != nil {
		v.Reset()
	}
	if read.Err != nil {
		return nil, read.Err
	}
	return edit.InPieces(r.tx.Edits), r.tx.Err
}
