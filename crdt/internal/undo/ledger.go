package undo

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// A ledger holds what each undo of a run would otherwise derive from the whole history again.
type ledger struct {
	doc   *core.Doc
	count int   // the commits that it covers
	void  []int // as they were when it was made
	mine  []int // the author's commits, in the order of their rank
	board sequence.Switchboard

	// Undo and Redo have found nothing to revert in these ranges of mine.
	passedByUndo, passedByRedo causal.Span

	inPlace causal.Span // commits among which no undo has done more to a text or list than revert it
}

// Reset must follow each replay of the document.
func (u *Undoer) Reset() { u.known = nil }

// ledger returns that of the present history, which must be sealed.
func (u *Undoer) ledger() *ledger {
	h := u.doc.History
	void := u.doc.Rules.Void(h.Graph.Heads())
	if u.known == nil || !slices.Equal(u.known.void, void) || !u.known.extend() {
		u.known = &ledger{doc: u.doc, count: h.Count(), void: slices.Clone(void), mine: h.CommitsBy(u.doc.Author)}
		for _, n := range slices.Sorted(maps.Keys(h.Undos)) {
			u.known.add(n)
		}
	}
	u.known.settle()
	return u.known
}

// extend adds the new commits. It reports false if the author has two histories, whose order needs a new ledger.
func (l *ledger) extend() bool {
	h := l.doc.History
	for ; l.count < h.Count(); l.count++ {
		n := l.count
		l.add(n)
		if h.AuthorOf(n) != l.doc.Author {
			continue
		}
		if len(l.mine) > 0 && !h.Beats(n, l.mine[len(l.mine)-1]) {
			return false
		}
		l.mine = append(l.mine, n)
	}
	return true
}

// add gives commit n its effect as an undo, if it is one.
func (l *ledger) add(n int) {
	if !history.Has(l.void, n) {
		l.board.Add(l.doc.History.Undos[n], 1)
	}
}

// settle passes each change on to the commits that the changed one undoes.
func (l *ledger) settle() {
	h := l.doc.History
	for n, by, ok := l.board.Next(); ok; n, by, ok = l.board.Next() {
		if !history.Has(l.void, n) {
			l.board.Add(h.Undos[n], -by)
		}
		if l.isUndone(n) || h.AuthorOf(n) != l.doc.Author {
			continue
		}
		for _, passed := range []*causal.Span{&l.passedByUndo, &l.passedByRedo} { // it can be reverted again
			for passed.Len() > 0 && !h.Beats(l.mine[passed.First], n) {
				passed.First++
			}
		}
	}
}

// isUndone reports whether a commit is undone by one that is neither undone nor void.
func (l *ledger) isUndone(n int) bool { return l.board.IsOff(n) }
