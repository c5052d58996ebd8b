package rules

import (
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// Ledger holds the repeats of a history, and knows which edits they cover. Both versions use it.
//
// A repeat names void edits instead of copying them. They take effect in their own places, so rival repeats count once,
// and no edit among the originals, later grant or later cut needs a correction.
//
// A locked repeat does not count, nor does a locked name. Otherwise the state would differ from the version on which the
// next edit is made, and one commit under a secret key could stop all editing.
type Ledger struct {
	judge   Judge
	repeats []Repeat
	awaited map[commit.ID]bool // the commits that a repeat has named before they arrived
}

// Repeat places a repeat in the graph.
type Repeat struct {
	Commit int
	Last   []commit.ID // they may not have arrived
	Except []int       // it covers none of these, nor their ancestors
	From   uint32      // it covers no lower generation
	Block  block.Block // only version 2 keeps it
}

// Cover is one name of a repeat that counts.
type Cover struct {
	repeat int // its index
	last   int
}

// Judge is the rules of one version, as a Ledger needs them.
type Judge interface {
	Validity
	History() *history.History
	IsLocked(n int) bool
	// IsEdit reports whether commit n is of a kind that can be repeated.
	IsEdit(n int) bool
	// Unrepeated returns the commits that the members of a version make void, without those that it repeats, ascending. The
	// slice must not be changed.
	Unrepeated(version []int) []int
	StandingAt(version []int) Standing
}

// Standing is the membership as of one version, apart from any repeat.
type Standing interface {
	MayRepeat(commit.Author) bool
	// IsRevoked reports whether commit n is void.
	IsRevoked(n int) bool
	// Counts reports whether the author of the repeat in commit n had the right to make it.
	Counts(n int) bool
	// IsCut reports whether the void commit n was discarded on purpose.
	IsCut(n int) bool
}

// NewLedger returns a Ledger without repeats.
func NewLedger(j Judge) *Ledger { return &Ledger{judge: j, awaited: make(map[commit.ID]bool)} }

// Add records a repeat.
func (l *Ledger) Add(r Repeat) {
	for _, id := range r.Last {
		if !l.judge.History().Has(id) {
			l.awaited[id] = true
		}
	}
	l.repeats = append(l.repeats, r)
}

// Repeats returns all repeats, parents first. The slice must not be changed.
func (l *Ledger) Repeats() []Repeat { return l.repeats }

// Awaits reports whether a repeat has named a commit before it arrived.
func (l *Ledger) Awaits(id commit.ID) bool { return l.awaited[id] }

// StandsFor reports whether commit n is last, or an ancestor of it by the same author.
func (l *Ledger) StandsFor(last, n int) bool {
	h := l.judge.History()
	return h.AuthorNumber(last) == h.AuthorNumber(n) && h.Graph.Contains([]int{last}, n)
}

// Covers returns the names that count in a version, whose standing is s.
func (l *Ledger) Covers(s Standing, version []int) (covers []Cover) {
	h := l.judge.History()
	isShown := func(n int) bool { return !l.judge.IsLocked(n) && h.Graph.Contains(version, n) }
	for i, r := range l.repeats {
		if !isShown(r.Commit) || !s.Counts(r.Commit) {
			continue
		}
		for _, id := range r.Last {
			if last, ok := h.Number(id); ok && isShown(last) && h.AuthorNumber(last) != h.AuthorNumber(r.Commit) {
				covers = append(covers, Cover{repeat: i, last: last})
			}
		}
	}
	return covers
}

// Restores reports whether some covers give the void commit n its effect.
func (l *Ledger) Restores(s Standing, covers []Cover, n int) bool {
	h := l.judge.History()
	has := func(c Cover) bool {
		r := l.repeats[c.repeat]
		return h.Gens[n] >= r.From && l.StandsFor(c.last, n) && !h.Graph.Contains(r.Except, n)
	}
	return slices.ContainsFunc(covers, has) && !s.IsCut(n)
}

// IsRepeated reports whether commit n is a void edit that has its effect now.
func (l *Ledger) IsRepeated(n int) bool {
	heads := l.judge.History().Graph.Heads()
	return len(l.repeats) > 0 && l.judge.StandingAt(heads).IsRevoked(n) && l.judge.IsEdit(n) && !l.judge.IsVoid(heads, n)
}

// Repeaters returns the devices whose repeats of an author's edits count, sorted.
func (l *Ledger) Repeaters(of commit.Author) []commit.Author {
	h := l.judge.History()
	repeaters := make(map[commit.Author]commit.Role)
	for _, c := range l.Covers(l.judge.StandingAt(h.Graph.Heads()), h.Graph.Heads()) {
		if h.AuthorOf(c.last) == of {
			repeaters[h.AuthorOf(l.repeats[c.repeat].Commit)] = commit.None
		}
	}
	return SortedAuthors(repeaters)
}

// Accepted returns the edits that had their effect in an earlier version and have lost it, if a device may repeat them.
// They ascend, and include the locked ones, so that a keeper gets any at all.
func (l *Ledger) Accepted(by commit.Author, before []int) []int {
	j, h := l.judge, l.judge.History()
	if !j.Voids() {
		return nil
	}
	now := j.StandingAt(h.Graph.Heads())
	if !now.MayRepeat(by) || !j.StandingAt(before).MayRepeat(by) {
		return nil
	}

	voidBefore := j.Void(before)
	return slices.DeleteFunc(slices.Clone(j.Unrepeated(h.Graph.Heads())), func(n int) bool {
		hadEffect := j.IsEdit(n) && !history.Has(voidBefore, n) && h.Graph.Contains(before, n)
		return !hadEffect || h.AuthorOf(n) == by || now.IsCut(n)
	})
}

// Names returns the fewest of some ascending edits that stand for them all. A locked name does not count yet, so the last
// edit that can be read is among them too.
func (l *Ledger) Names(edits []int) (names []int) {
	for _, n := range slices.Backward(edits) {
		isNamed := func(last int) bool { return l.judge.IsLocked(last) == l.judge.IsLocked(n) && l.StandsFor(last, n) }
		if !slices.ContainsFunc(names, isNamed) {
			names = append(names, n)
		}
	}
	return names
}
