package repair

import (
	"cmp"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// A merge of a twin is a migration without rivals by name, since its result depends on another document. The receipts
// decide whether it has lost. It is then withdrawn whole, and a further merge brings what only it had read.
// Its steward does the first and then the second. Any other writer begins with the merge, which marks the lost one.

// mergesTwin reports whether the changeset is a merge that package receipt ranks.
func (s *changeset) mergesTwin() bool {
	_, _, ok := receipt.ParseMarker(s.marker)
	return ok
}

// record returns the record to which a merge belongs.
func (r *ranking) record(merge *changeset) receipt.Record {
	twin, _, _ := receipt.ParseMarker(merge.marker)
	if _, known := r.records[twin]; !known {
		r.records[twin] = r.Record(twin)
	}
	return r.records[twin]
}

// correctMerge takes back what a merge that has lost has added to the object.
func (c *correction) correctMerge() {
	record := c.record(c.own)
	lost, hasLost := record.Loser(c.own.marker)
	switch {
	case !hasLost:
	case c.target.ordered():
		c.withdraw(c.mergesInto(c.successors(record)))
	case c.isReplaced(lost): // that merge has put the counters right
	case c.target.Kind == commit.Counter && slices.ContainsFunc(c.target.Dots, c.isOwn) && !c.talliesGrowth(record):
		c.settle(state.Sum{}, append(c.repairs(marker.Correction, c.own), c.own))
	case slices.Equal(c.path, record.PathOf(lost.Key)) && !lost.Withdrawn:
		mark, _ := commit.AppendValue(nil, true) // a valid value
		c.Add(record.WithdrawalOf(lost.Key), commit.Op{Code: commit.OpSet, Data: mark})
	}
}

// isReplaced reports whether a later merge, and not the steward, has marked a lost one as withdrawn.
func (c *correction) isReplaced(lost receipt.Receipt) bool {
	return lost.Withdrawer > 0 && receipt.IsAnyMerge(c.MarkOf(lost.Withdrawer))
}

// talliesGrowth reports whether the object is the tally of a grow-only counter. Both are left to the next merge.
func (c *correction) talliesGrowth(record receipt.Record) bool {
	return slices.ContainsFunc(c.own.effects, func(e *effect) bool {
		return e.path[len(e.path)-1].Kind == commit.GrowCounter && slices.Equal(c.path, record.TallyOf(e.path))
	})
}

// helpWithdraw deletes the insertions of a replaced merge, whose steward may be away. Any number of writers may do that,
// since it inserts nothing.
func (c *correction) helpWithdraw() {
	lost, hasLost := c.record(c.own).Loser(c.own.marker)
	if hasLost && c.isReplaced(lost) && c.target.ordered() && c.steward() != c.Author {
		c.isHelping = true
		c.repair(marker.Correction, c.correctMerge)
	}
}

// successors returns the standing merges that a lost one has not seen.
func (c *correction) successors(record receipt.Record) (list []*changeset) {
	for _, r := range record.Standing {
		if s := c.all.byCommit[r.Commit]; s != nil && !c.saw(c.own.first(), s) && !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// mergesInto pairs each insertion of a lost merge with all that its successors have inserted in that place.
func (c *correction) mergesInto(successors []*changeset) (merges []merge) {
	k := c.contestAmong(successors)
	for _, mine := range k.insertions[c.own] {
		var theirs *insertion
		for _, run := range successors {
			if partner := cmp.Or(k.partnerOf(mine, run), k.sharingLine(mine, run)); partner != nil {
				theirs = cmp.Or(theirs, &insertion{run: run})
				theirs.elements = append(theirs.elements, partner.elements...)
			}
		}
		if theirs != nil {
			slices.SortStableFunc(theirs.elements, func(a, b element) int { return a.index - b.index })
			theirs.data = dataOf(theirs.elements)
		}
		merges = append(merges, merge{mine, theirs})
	}
	return merges
}

// sharingLine returns an insertion of a run that has a whole line or list element of another, or nil. First merges have no
// common place if users have meanwhile typed at the start of the page.
func (k *contest) sharingLine(mine *insertion, run *changeset) *insertion {
	own := make(map[string]bool)
	for _, line := range k.linesOf(mine) {
		data := dataOf(line)
		own[data] = k.target.Kind == commit.List || (len(line) > 1 && strings.HasSuffix(data, "\n"))
	}
	for _, theirs := range k.insertions[run] {
		if slices.ContainsFunc(k.linesOf(theirs), func(line []element) bool { return own[dataOf(line)] }) {
			return theirs
		}
	}
	return nil
}

// linesOf splits an insertion into lines, or into single elements of a list.
func (c *correction) linesOf(in *insertion) (lines [][]element) {
	start := 0
	for i, e := range in.elements {
		if c.target.Kind == commit.List || e.data == "\n" || i+1 == len(in.elements) {
			lines, start = append(lines, in.elements[start:i+1]), i+1
		}
	}
	return lines
}

// unsureOf returns the elements, by number, of a lost merge's lines that are paired only in part. Such a line may be
// one that the standing merges have not read, and its deletion would then damage another.
func (c *correction) unsureOf(mine *insertion, counterparts map[int]element) map[int]bool {
	if !c.own.mergesTwin() {
		return nil
	}
	isUnpaired := func(e element) bool {
		_, ok := counterparts[e.number()]
		return !ok && e.data != "\n"
	}
	unsure := make(map[int]bool)
	for _, line := range c.linesOf(mine) {
		isPartial := slices.ContainsFunc(line, isUnpaired)
		for _, e := range line {
			unsure[e.number()] = isPartial
		}
	}
	return unsure
}

// listTwins pairs the elements that a lost merge has put into a list with those that stand.
func (c *correction) listTwins(m merge) (list []twin) {
	if !c.own.mergesTwin() || c.target.Kind != commit.List || m.theirs == nil {
		return nil
	}
	mine, theirs := m.mine.elements, m.theirs.elements
	hunks := diff.List(splitElements(commit.List, m.mine.data), splitElements(commit.List, m.theirs.data))
	i, k := 0, 0
	for _, h := range append(hunks, diff.Hunk{Start: len(mine)}) {
		for ; i < h.Start; i, k = i+1, k+1 {
			list = append(list, twin{mine[i], theirs[k]})
		}
		i, k = h.End, h.ReplEnd
	}
	return list
}

// leavesToOther reports whether typed text is not this merge's to move. It may lie in several lost merges of a twin, and
// belongs to the better of the nearest two that its author had seen.
func (c *correction) leavesToOther(typed *stretch) bool {
	if !c.own.mergesTwin() {
		return false
	}
	record := c.record(c.own)
	var nearest []*changeset
	for _, direction := range []int{-1, 1} {
		for i := typed.index; i >= 0 && i < len(c.stretches); i += direction {
			if s := c.all.byCommit[c.stretches[i].Inserted]; s != nil && record.IsMerge(s.marker) && c.saw(typed.Inserted, s) {
				nearest = append(nearest, s)
				break
			}
		}
	}
	return c.best(nearest) != c.own
}
