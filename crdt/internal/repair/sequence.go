package repair

import (
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// RunsBetween guesses the edits that have turned one string into another.
func RunsBetween(old, new string) (runs []sequence.Run) {
	size := utf8.RuneCountInString
	end := 0
	for _, h := range diff.Text(old, new) {
		runs = append(runs, sequence.Run{N: size(old[end:h.Start]), Is: true, Was: true},
			sequence.Run{N: size(old[h.Start:h.End]), Was: true}, sequence.Run{N: size(new[h.ReplStart:h.ReplEnd]), Is: true})
		end = h.End
	}
	return append(runs, sequence.Run{N: size(old[end:]), Is: true, Was: true})
}

// An insertion is the elements that a run has put at one place of a text or list.
type insertion struct {
	run      *changeset
	elements []element
	data     string
	isCopy   bool // it is the whole value that a conversion has written
}

// edges returns an element of the insertion's first stretch in the outline, and one of its last. They need not be its first
// and last element, because a carry may put a new code point ahead of a deleted one that it follows in the plain value.
func (in *insertion) edges() (first, last element) {
	byIndex := func(a, b element) int { return a.index - b.index }
	return slices.MinFunc(in.elements, byIndex), slices.MaxFunc(in.elements, byIndex)
}

// sequence withdraws the run's insertions into a text or list that lose against another run.
func (c *correction) sequence() {
	k := c.newContest()
	if k == nil {
		return
	}

	var merges []merge
	for _, mine := range k.insertions[c.own] {
		if theirs := k.survivorOf(mine); theirs != mine {
			merges = append(merges, merge{mine, theirs})
		}
	}
	c.withdraw(merges)
}

// newContest returns nil if the migration has no rival. A run of a named one counts even if it has inserted nothing here,
// since it may have read that there is nothing to insert.
func (c *correction) newContest() *contest {
	rivals := c.rivals()
	if marker.IsNamed(c.own.marker) {
		runs := c.all.writersOf(c.all.runsBeside(c.Doc, c.own), c.path)
		rivals = where(runs, func(s *changeset) bool { return s != c.own })
	}
	if len(rivals) == 0 {
		return nil
	}
	return c.contestAmong(rivals)
}

func (c *correction) contestAmong(rivals []*changeset) *contest {
	k := &contest{
		correction: c,
		runs:       append(rivals, c.own),
		insertions: make(map[*changeset][]*insertion),
		partners:   make(map[[2]*changeset]map[*insertion]*insertion),
	}
	for _, run := range k.runs {
		k.insertions[run] = c.insertionsOf(run)
	}
	return k
}

// insertionsOf returns a run's insertions, in the order of the text or list. Later edits may have split an insertion, so
// two elements belong to different ones only if an element that the run has read lies between them.
func (c *correction) insertionsOf(run *changeset) (list []*insertion) {
	if c.own.isConversion() && c.target.Kind == commit.Text && c.hadNothing(run) {
		base := c.baseOf(run)
		return []*insertion{{run: run, elements: base, data: dataOf(base), isCopy: true}}
	}

	before := c.before(run)
	wasShown := func(s stretch) bool { return c.wasShown(&s, before) }
	elements := c.elementsOf(run)
	for start, end := 0, 1; end <= len(elements); end++ {
		if end < len(elements) {
			previous, next := elements[end-1].index, elements[end].index
			if previous == next || !slices.ContainsFunc(c.stretches[previous+1:next], wasShown) {
				continue
			}
		}
		list = append(list, &insertion{run: run, elements: elements[start:end], data: dataOf(elements[start:end])})
		start = end
	}
	return list
}

// hadNothing reports whether the text was empty before a migration.
func (c *correction) hadNothing(m *changeset) bool {
	before := c.before(m)
	return !slices.ContainsFunc(c.outline(), func(s stretch) bool { return c.wasShown(&s, before) })
}

// A contest finds the insertions that stand among those of concurrent runs.
type contest struct {
	*correction
	runs       []*changeset
	insertions map[*changeset][]*insertion
	partners   map[[2]*changeset]map[*insertion]*insertion
}

// survivorOf returns the insertion that stands for one: itself, another run's, or nil if the run that stands has none.
//
// Rank and age can disagree, so the conquerors of three runs can form a circle. Rank then decides, as in every release.
func (k *contest) survivorOf(mine *insertion) *insertion {
	// Follow the conquerors until one is unbeaten, or the chain meets itself.
	var chain []*insertion
	next := mine
	for !slices.Contains(chain, next) {
		chain = append(chain, next)
		conqueror, beaten := k.conquerorOf(next)
		if !beaten {
			return next
		}
		if conqueror == nil {
			return nil
		}
		next = conqueror
	}

	survivor := next
	for _, in := range chain[slices.Index(chain, next):] {
		if k.Beats(in.run.first(), survivor.run.first()) {
			survivor = in
		}
	}
	return survivor
}

// conquerorOf reports whether another run outdates an insertion, or has an equal one that ranks higher. It returns that
// run's insertion, or nil if it has none there.
func (k *contest) conquerorOf(mine *insertion) (theirs *insertion, beaten bool) {
	// Split the runs by whether they have written the same here. Two conversions of a whole value always count as equal.
	equals := []*changeset{mine.run}
	var others []*changeset
	for _, run := range k.runs {
		switch partner := k.partnerOf(mine, run); {
		case run == mine.run:
		case partner != nil && (partner.data == mine.data || (partner.isCopy && mine.isCopy)):
			equals = append(equals, run)
		default:
			others = append(others, run)
		}
	}
	if k.own.endsLine() {
		return k.laterLineEnd(mine, equals)
	}

	// The result is current if any run that has written it is, so a rival must be newer than all of them. Without such a
	// rival, rank decides among the equal ones.
	outdatesAll := func(rival *changeset) bool {
		var ofRival words
		if partner := k.partnerOf(mine, rival); partner != nil {
			ofRival = wordsOfContent(k.target.Kind, partner.data)
		}
		ofMine := wordsOfContent(k.target.Kind, mine.data)
		return !slices.ContainsFunc(equals, func(run *changeset) bool { return !k.isNewer(rival, run, k.path, ofRival, ofMine) })
	}
	winner := k.best(where(others, outdatesAll))
	if winner == nil {
		winner = k.best(equals)
	}
	return k.partnerOf(mine, winner), winner != mine.run
}

// laterLineEnd is conquerorOf for the ends of one line. The last stands, since the line may have grown between them.
// One that an undo has deleted takes no part.
func (k *contest) laterLineEnd(mine *insertion, equals []*changeset) (last *insertion, beaten bool) {
	isUndone := func(in *insertion) bool { return slices.ContainsFunc(in.elements[0].Deleted, k.isByUser) }
	last = mine
	for _, run := range equals[1:] {
		if theirs := k.partnerOf(mine, run); theirs.elements[0].index > last.elements[0].index && !isUndone(theirs) {
			last = theirs
		}
	}
	return last, last != mine && !isUndone(mine)
}

func (c *correction) isByUser(n int) bool { return c.MarkOf(n) == "" }

// partnerOf returns the insertion of another run that corresponds to one, or nil.
func (k *contest) partnerOf(mine *insertion, run *changeset) *insertion {
	if run == mine.run {
		return mine
	}
	pair := [2]*changeset{mine.run, run}
	if k.partners[pair] == nil {
		k.partners[pair] = k.match(mine.run, run)
	}
	return k.partners[pair][mine]
}

// match pairs the insertions of two runs. Its result depends only on the runs, so both stewards find the same.
func (k *contest) match(a, b *changeset) map[*insertion]*insertion {
	// A place is the number of preceding elements that both runs have read.
	places := make([]int, len(k.outline())+1)
	beforeA, beforeB := k.before(a), k.before(b)
	for i := range k.stretches {
		places[i+1] = places[i]
		if s := &k.stretches[i]; k.wasShown(s, beforeA) && k.wasShown(s, beforeB) {
			places[i+1] += s.N
		}
	}

	type key struct {
		place int
		data  string
	}
	byPlace := func(in *insertion) key {
		if len(in.elements) == 0 {
			return key{}
		}
		return key{place: places[in.elements[0].index]}
	}
	byBoth := func(in *insertion) key { return key{byPlace(in).place, in.data} }
	byData := func(in *insertion) key { return key{data: in.data} }

	// The passes pair insertions with the same place and data, then with the same data, then with the same place.
	// The second makes equal data at two places count once. It is left out for line ends and twins, and if the newer run
	// decides the place. That needs two ranked runs, because an earlier release knows no places.
	passes := []func(*insertion) key{byBoth, byData, byPlace}
	isOneNewer := func() bool { return k.isNewer(a, b, k.path, nil, nil) || k.isNewer(b, a, k.path, nil, nil) }
	if a.endsLine() || a.mergesTwin() || (a.isRanked && b.isRanked && isOneNewer()) {
		passes = slices.Delete(passes, 1, 2)
	}

	partners := make(map[*insertion]*insertion)
	for _, keyOf := range passes {
		free := make(map[key][]*insertion)
		for _, theirs := range k.insertions[b] {
			if partners[theirs] == nil {
				free[keyOf(theirs)] = append(free[keyOf(theirs)], theirs)
			}
		}
		for _, mine := range k.insertions[a] {
			if list := free[keyOf(mine)]; partners[mine] == nil && len(list) > 0 {
				partners[mine] = list[0]
				partners[list[0]] = mine
				free[keyOf(mine)] = list[1:]
			}
		}
	}
	return partners
}
