package crdt

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
	"github.com/p2pnode/p2pnode/crdt/sequence"
)

// Version returns the version that reads show: the heads or, while commits are locked, the latest readable commits.
// It is sorted. Edits must be sealed.
func (d *Doc) Version() ([]commit.ID, error) {
	if d.open != nil {
		return nil, fmt.Errorf("version of %s: %w", d.id, ErrOpen)
	}
	return d.history.named(d.history.byID(d.history.tips())), nil
}

// Content returns the deltas that turn an empty document into this one, in the order of Deltas.
func (d *Doc) Content() []Delta {
	var deltas []Delta
	var add func(o *object, path []string)
	add = func(o *object, path []string) {
		for _, child := range o.content.(*mapping).sorted() {
			x := Delta{Path: append(slices.Clip(path), child.name.key), Kind: child.name.kind, Change: Made}
			child.content.describe(d.history, &x)
			if child.name.kind == commit.Map {
				add(child, x.Path)
			}
			deltas = append(deltas, x)
		}
	}
	add(d.root, nil)
	slices.SortFunc(deltas, Delta.compare)
	return deltas
}

// SpliceAt applies splices that were made against a version of the text; without heads, against the present one. They
// remove only code points that the version had, and insert next to the same neighbours, so later edits stay intact.
// Only the length of Old counts.
//
// With heads, it must be the text's first edit in the Tx, and earlier edits of the document must be sealed. The Tx
// fails with [ErrMissing] if the version is unknown, compacted, or partly void by now.
func (t Text) SpliceAt(version []commit.ID, splices ...Splice) {
	t.splice(t.tx.rebase(t.at, version), splices)
}

func (t Text) splice(r *rebase, splices []Splice) {
	for _, s := range splices {
		r.replace(s.Pos, utf8.RuneCountInString(s.Old), utf8.RuneCountInString(s.New), func(pos int) { t.Insert(pos, s.New) })
	}
}

// SpliceAt is [Text.SpliceAt] for a list.
func (l List) SpliceAt(version []commit.ID, splices ...Splice) {
	r := l.tx.rebase(l.at, version)
	for _, s := range splices {
		r.replace(s.Pos, len(s.OldValues), len(s.NewValues), func(pos int) { l.Insert(pos, s.NewValues...) })
	}
}

// FindAt is like Find for the position in another version.
func (d *Doc) FindAt(c Cursor, version ...commit.ID) (pos int, err error) {
	now, err := d.Find(c)
	if err != nil {
		return 0, err
	}
	runs, err := d.runs(d.object(c.Kind, c.Path), version)
	if err != nil {
		return 0, fmt.Errorf("find cursor in %s: %w", d.id, err)
	}
	for _, r := range runs {
		n := r.N
		if r.Is {
			n = min(n, now)
		}
		if now == 0 && (r.Is || c.Left) {
			break
		}
		if r.Is {
			now -= n
		}
		if r.Was {
			pos += n
		}
		if n < r.N {
			break
		}
	}
	return pos, nil
}

// runs compares a text or list, which may be nil, with its state at a version.
func (d *Doc) runs(o *object, heads []commit.ID) ([]sequence.Run, error) {
	if d.open != nil {
		return nil, ErrOpen
	}
	version, err := d.version(heads)
	if err != nil {
		return nil, err
	}
	first, ok := d.changedFrom(version)
	if !ok || len(version) == 0 {
		return nil, fmt.Errorf("the version is empty, or a removal has voided part of it: %w", ErrMissing)
	}
	if o == nil || !o.name.ordered() {
		return nil, nil
	}
	return o.order().seq.Runs(&d.history.graph, d.history, version, first), nil
}

// A rebase translates the positions of an earlier version. It splits the runs at the last position, so splices in
// ascending order take linear time together.
type rebase struct {
	tx      *Tx
	at      *path
	before  []sequence.Run
	after   []sequence.Run // reversed
	was, is int            // the position of the split, in the version and now
	length  int            // in the version; like all else here, after the splices so far
}

// rebase returns the translator of positions in an earlier version of the text or list at p into present ones, for
// SpliceAt and FormatAt. An empty version means the present. An error fails the Tx.
func (tx *Tx) rebase(p *path, version []commit.ID) *rebase {
	r := &rebase{tx: tx, at: p}
	if tx.detached() {
		return r
	}
	if len(version) == 0 {
		r.after, r.length = []sequence.Run{{N: p.length, Is: true, Was: true}}, p.length
		return r
	}
	runs, err := tx.doc.runs(tx.find(p), version)
	if err == nil && (p.cleared || slices.ContainsFunc(tx.ops(p), moves)) {
		err = fmt.Errorf("the Tx has edited it already: %w", ErrPosition)
	}
	if err != nil {
		tx.fail("edit %q at an earlier version: %w", p.name.key, err)
	}
	for _, run := range slices.Backward(runs) {
		r.after = append(r.after, run)
		if run.Was {
			r.length += run.N
		}
	}
	return r
}

func moves(op commit.Op) bool { return op.Code != commit.OpMake }

// replace replaces old elements at pos by new ones, which insert inserts.
func (r *rebase) replace(pos, old, new int, insert func(pos int)) {
	if r.tx.detached() || r.tx.err != nil {
		return
	}
	if pos < 0 || old > r.length-pos {
		r.tx.fail("replace %d at %d (length %d) in %q: %w", old, pos, r.length, r.at.name.key, ErrPosition)
		return
	}
	r.length += new - old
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
func (r *rebase) seek(pos int) {
	for len(r.before) > 0 && (r.was > pos || !r.before[len(r.before)-1].Was) {
		run := r.before[len(r.before)-1]
		r.before, r.after = r.before[:len(r.before)-1], append(r.after, run)
		r.count(run, -run.N)
	}
	for r.was < pos {
		r.pass(r.next(pos - r.was))
	}
}

func (r *rebase) delete(pos, n int) {
	for r.seek(pos); n > 0; {
		run := r.next(n)
		if !run.Was {
			r.pass(run)
			continue
		}
		n -= run.N
		if run.Is {
			r.tx.delete(r.at, r.is, run.N)
		}
	}
}

// next takes the next run, with at most limit elements of the version.
func (r *rebase) next(limit int) sequence.Run {
	rest := &r.after[len(r.after)-1]
	run := *rest
	if run.Was && run.N > limit {
		run.N, rest.N = limit, rest.N-limit
	} else {
		r.after = r.after[:len(r.after)-1]
	}
	return run
}

func (r *rebase) pass(run sequence.Run) {
	r.before = append(r.before, run)
	r.count(run, run.N)
}

func (r *rebase) count(run sequence.Run, n int) {
	if run.Was {
		r.was += n
	}
	if run.Is {
		r.is += n
	}
}

// Rebase applies the differences between two strings to the text, which has evolved from old. It is [Text.SpliceAt] for
// content that no version had as a text, and must be the text's first edit in the Tx.
func (t Text) Rebase(old, new string) {
	t.carry(repair.RunsBetween(old, t.Before()), repair.RunsBetween(old, new), []rune(new))
}

// carry applies edits to the text. Both lists of runs start from one content: theirs lead to the text, and edits to
// the content edited.
func (t Text) carry(theirs, edits []sequence.Run, edited []rune) {
	r := &rebase{tx: t.tx, at: t.at}
	for _, run := range slices.Backward(theirs) {
		if run.N > 0 {
			r.after = append(r.after, run)
		}
		if run.Was {
			r.length += run.N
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
		r.replace(pos, old, new, func(at int) { t.Insert(at, string(edited[:new])) })
		if len(edits) > 0 {
			new = new + edits[0].N
			edits = edits[1:]
		}
		pos = pos + new
		edited = edited[new:]
	}
}
