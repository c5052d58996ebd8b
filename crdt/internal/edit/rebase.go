package edit

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// A Rebase translates the positions of an earlier version. It splits the runs at the last position, so splices in
// ascending order take linear time together.
type Rebase struct {
	tx      *Tx
	at      *Path
	Before  []sequence.Run
	After   []sequence.Run // reversed
	was, is int            // the position of the split, in the version and now
	Length  int            // in the version; like all else here, after the splices so far
}

// Rebase returns the translator of positions in an earlier version of the text or list at p into present ones.
// An empty version means the present. An error fails the Tx.
func (tx *Tx) Rebase(p *Path, version []commit.ID) *Rebase {
	r := &Rebase{tx: tx, at: p}
	if tx.Detached() {
		return r
	}
	if len(version) == 0 {
		r.After, r.Length = []sequence.Run{{N: p.Length, Is: true, Was: true}}, p.Length
		return r
	}
	runs, err := tx.doc.Runs(tx.Find(p), version)
	if err == nil && (p.Cleared || slices.ContainsFunc(tx.Ops(p), moves)) {
		err = fmt.Errorf("the Tx has edited it already: %w", ErrPosition)
	}
	if err != nil {
		tx.Fail("edit %q at an earlier version: %w", p.Name.Key, err)
	}
	for _, run := range slices.Backward(runs) {
		r.After = append(r.After, run)
		if run.Was {
			r.Length += run.N
		}
	}
	return r
}

func moves(op commit.Op) bool { return op.Code != commit.OpMake }

// SpliceText applies a splice of the version to a text.
func (r *Rebase) SpliceText(s state.Splice) {
	r.Replace(s.Pos, utf8.RuneCountInString(s.Old), utf8.RuneCountInString(s.New), func(pos int) { r.tx.InsertText(r.at, pos, s.New) })
}

// Replace replaces old elements at pos by new ones, which insert inserts.
func (r *Rebase) Replace(pos, old, new int, insert func(pos int)) {
	if r.tx.Detached() || r.tx.Err != nil {
		return
	}
	if pos < 0 || old > r.Length-pos {
		r.tx.Fail("replace %d at %d (length %d) in %q: %w", old, pos, r.Length, r.at.Name.Key, ErrPosition)
		return
	}
	r.Length += new - old
	if new == 0 {
		r.delete(pos, old)
		return
	}
	// A replacement goes inside the replaced range, so that concurrent insertions at its ends stay on their sides.
	first := min(old, 1)
	r.seek(pos + first)
	insert(r.is)
	r.pass(sequence.Run{N: new, Is: true, Was: true})
	r.delete(pos, first)
	r.delete(pos+new, old-first)
}

// seek splits the runs directly behind the element before pos, so that a word that is being typed stays together.
func (r *Rebase) seek(pos int) {
	for len(r.Before) > 0 && (r.was > pos || !r.Before[len(r.Before)-1].Was) {
		run := r.Before[len(r.Before)-1]
		r.Before, r.After = r.Before[:len(r.Before)-1], append(r.After, run)
		r.count(run, -run.N)
	}
	for r.was < pos {
		r.pass(r.next(pos - r.was))
	}
}

func (r *Rebase) delete(pos, n int) {
	for r.seek(pos); n > 0; {
		run := r.next(n)
		if !run.Was {
			r.pass(run)
			continue
		}
		n -= run.N
		if run.Is {
			r.tx.Delete(r.at, r.is, run.N)
		}
	}
}

// next takes the next run, with at most limit elements of the version.
func (r *Rebase) next(limit int) sequence.Run {
	rest := &r.After[len(r.After)-1]
	run := *rest
	if run.Was && run.N > limit {
		run.N, rest.N = limit, rest.N-limit
	} else {
		r.After = r.After[:len(r.After)-1]
	}
	return run
}

func (r *Rebase) pass(run sequence.Run) {
	r.Before = append(r.Before, run)
	r.count(run, run.N)
}

func (r *Rebase) count(run sequence.Run, n int) {
	if run.Was {
		r.was += n
	}
	if run.Is {
		r.is += n
	}
}

// Carry applies edits to a text. Both lists of runs start from one content: theirs lead to the text, and edits to
// the content edited.
func (tx *Tx) Carry(p *Path, theirs, edits []sequence.Run, edited []rune) {
	r := &Rebase{tx: tx, at: p}
	for _, run := range slices.Backward(theirs) {
		if run.N > 0 {
			r.After = append(r.After, run)
		}
		if run.Was {
			r.Length += run.N
		}
	}
	pos := 0
	for len(edits) > 0 {
		old := 0
		new := 0
		for ; len(edits) > 0 && edits[0].Is != edits[0].Was; edits = edits[1:] {
			if edits[0].Is {
				new += edits[0].N
			} else {
				old += edits[0].N
			}
		}
		r.Replace(pos, old, new, func(at int) { tx.InsertText(p, at, string(edited[:new])) })
		if len(edits) > 0 {
			new = new + edits[0].N
			edits = edits[1:]
		}
		pos = pos + new
		edited = edited[new:]
	}
}
