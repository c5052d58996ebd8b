package repair

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// An app migrates when it opens a document, which is before its first sync. So one run has often read content that
// another has seen replaced. This file decides which of two runs has read the newer content.
//
// If only one has seen edits that the other has not, the commits decide. Otherwise they do not say which edits the
// migration has read. It has then read the fields that it has removed, and those whose words recur in its result.

// words is a set of words, in lower case.
type words map[string]bool

func wordsIn(text string) words {
	isGap := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsSymbol(r) }
	w := make(words)
	for word := range strings.FieldsFuncSeq(strings.ToLower(text), isGap) {
		w[word] = true
	}
	return w
}

// wordsOfValue returns the words of encoded values. Booleans and bytes, such as an item's place, have none.
func wordsOfValue(encoded string) words {
	w := make(words)
	for _, data := range commit.Values([]byte(encoded)) {
		switch v := commit.Value(data).(type) {
		case string, int64, float64:
			maps.Copy(w, wordsIn(fmt.Sprint(v)))
		case commit.Blob:
			w[v.Root.String()] = true
		}
	}
	return w
}

func wordsOfContent(kind commit.Kind, data string) words {
	if kind == commit.Text {
		return wordsIn(data)
	}
	return wordsOfValue(data)
}

// words returns the words that an effect has written.
func (e effect) words() words {
	switch {
	case e.set:
		return wordsOfValue(e.value)
	case e.counted:
		return wordsIn(fmt.Sprint(e.added.Int64()))
	case len(e.inserted) > 0:
		return wordsOfContent(e.path[len(e.path)-1].Kind, e.text())
	}
	return nil
}

func (w words) without(other words) words {
	rest := make(words)
	for word := range w {
		if !other[word] {
			rest[word] = true
		}
	}
	return rest
}

func (w words) isWithin(other words) bool {
	for word := range w {
		if !other[word] {
			return false
		}
	}
	return true
}

func (w words) meets(other words) bool {
	for word := range w {
		if other[word] {
			return true
		}
	}
	return false
}

// A revision is an edit that one run has seen and another has not. It covers a whole item, or else one value.
type revision struct {
	path         []Name
	was, is      words // as the other run and this one have read it
	lost, gained words
}

// A comparison holds the revisions that only one of two runs has seen.
type comparison struct {
	isAhead, isBehind bool // the first run is newer, or older, for all objects that it has written
	ahead, behind     []revision
}

func (c comparison) isDecided() bool { return c.isAhead || c.isBehind }

// A ranking compares the runs of one migration.
type ranking struct {
	*Doc
	all         changesets
	readings    map[*changeset]map[string]Leaf
	comparisons map[[2]*changeset]comparison
	revised     map[[2]*changeset][]revision
	records     map[string]receipt.Record // by twin
}

func newRanking(d *Doc, all changesets) *ranking {
	return &ranking{
		Doc:         d,
		all:         all,
		readings:    make(map[*changeset]map[string]Leaf),
		comparisons: make(map[[2]*changeset]comparison),
		revised:     make(map[[2]*changeset][]revision),
		records:     make(map[string]receipt.Record),
	}
}

// reading returns the values that a run has read, by PathKey. It replays the history.
func (r *ranking) reading(run *changeset) map[string]Leaf {
	if r.readings[run] == nil {
		r.readings[run] = make(map[string]Leaf)
		for _, leaf := range r.Content(r.before(run)) {
			r.readings[run][state.PathKey(leaf.Path)] = leaf
		}
	}
	return r.readings[run]
}

// before returns the version that a changeset follows.
func (d *Doc) before(s *changeset) []int { return d.Graph.Parents(nil, s.first()) }

// isNewer reports whether run a has read newer content than b for the object at a path, where they have written
// different values.
func (r *ranking) isNewer(a, b *changeset, path []Name, ofA, ofB words) bool {
	onlyA := ofA.without(ofB)
	onlyB := ofB.without(ofA)
	return r.decide(a, b, path,
		func(v revision) bool { return v.gained.meets(onlyA) || v.lost.meets(onlyB) },
		func(v revision) bool { return v.gained.meets(onlyB) || v.lost.meets(onlyA) })
}

// outdates reports whether run a lacks an item of b because it has read newer content.
func (r *ranking) outdates(a, b *changeset, path []Name, item words) bool {
	return r.decide(a, b, path,
		func(v revision) bool { return len(v.was) > 0 && v.was.isWithin(item) },
		func(v revision) bool { return len(v.is) > 0 && v.is.isWithin(item) })
}

// decide reports whether a difference between two runs stems only from revisions that a has seen. forA and forB report
// whether a revision of that run accounts for it.
func (r *ranking) decide(a, b *changeset, path []Name, forA, forB func(revision) bool) bool {
	c := r.compare(a, b)
	if c.isDecided() {
		return c.isAhead
	}

	// Neither run is newer as a whole, so the words of this object decide. Any evidence for b rules a out.
	if slices.ContainsFunc(c.behind, forB) {
		return false
	}
	if slices.ContainsFunc(c.ahead, forA) {
		return true
	}

	// Without such evidence, a is newer if only it has seen a revision of the object, or of an item around it.
	holdsIt := func(v revision) bool { return isBelow(path, v.path) }
	return slices.ContainsFunc(c.ahead, holdsIt) && !slices.ContainsFunc(c.behind, holdsIt)
}

// compare finds which of two runs is ahead. The commits decide if they can, because reading the content replays the history.
func (r *ranking) compare(a, b *changeset) comparison {
	c, known := r.comparisons[[2]*changeset{a, b}]
	if known || a == b || (!a.isRanked && !b.isRanked) { // users may have put up with the result of two older runs
		return c
	}

	onlyA := r.editsOnlySeenBy(a, b)
	onlyB := r.editsOnlySeenBy(b, a)
	c.isAhead = len(onlyA) > 0 && len(onlyB) == 0
	c.isBehind = len(onlyB) > 0 && len(onlyA) == 0
	if len(onlyA) > 0 && len(onlyB) > 0 {
		c = r.compareRevisions(a, b)
	}

	r.comparisons[[2]*changeset{a, b}] = c
	r.comparisons[[2]*changeset{b, a}] = comparison{c.isBehind, c.isAhead, c.behind, c.ahead}
	return c
}

// editsOnlySeenBy returns the objects, by PathKey, of the users' edits that one run has seen and another has not.
func (r *ranking) editsOnlySeenBy(run, other *changeset) map[string]bool {
	edited := make(map[string]bool)
	spans, _ := r.Graph.Diff(r.before(run), r.before(other))
	for _, span := range spans {
		for n := span.First; n < span.End; n++ {
			if r.MarkOf(n) != "" || r.IsVoid(r.Graph.Heads(), n) {
				continue
			}
			ops := r.Ops(n)
			for op := range ops.All() {
				path := state.NamesOf(ops.Objects, op.Object)
				switch {
				case op.Object < 0, op.Code == commit.OpMake, path[0].Key == docitem.NamesKey: // no edit of content
				case isLiveKey(path): // creating or deleting an item edits all of it
					edited[state.PathKey(path[:len(path)-1])] = true
				default:
					edited[state.PathKey(path)] = true
				}
			}
		}
	}
	return edited
}

// revisionsBetween returns the edited values that a run has read differently from another. A migration usually quotes an
// item as a whole, so the revision of one has the words of all its values.
func (r *ranking) revisionsBetween(run, other *changeset) []revision {
	if list, known := r.revised[[2]*changeset{run, other}]; known {
		return list
	}

	edited := r.editsOnlySeenBy(run, other)
	is := r.reading(run)
	was := r.reading(other)

	// Find the records (items, or values outside any) with an edited value that differs. A value may be missing from
	// either reading, so both are searched.
	byRecord := make(map[string]*revision)
	for _, reading := range []map[string]Leaf{is, was} {
		for key, leaf := range reading {
			differs := is[key].Data != was[key].Data || is[key].Amount != was[key].Amount
			if record := recordOf(leaf.Path); differs && hasPrefixIn(leaf.Path, edited) {
				byRecord[state.PathKey(record)] = &revision{path: record, was: make(words), is: make(words)}
			}
		}
	}

	// Collect each record's words, as the two runs have read it.
	for _, leaf := range is {
		if v := byRecord[state.PathKey(recordOf(leaf.Path))]; v != nil {
			maps.Copy(v.is, leaf.words())
		}
	}
	for _, leaf := range was {
		if v := byRecord[state.PathKey(recordOf(leaf.Path))]; v != nil {
			maps.Copy(v.was, leaf.words())
		}
	}

	var list []revision
	for _, v := range byRecord {
		v.lost = v.was.without(v.is)
		v.gained = v.is.without(v.was)
		list = append(list, *v)
	}
	r.revised[[2]*changeset{run, other}] = list
	return list
}

func (l Leaf) words() words {
	kind := l.Path[len(l.Path)-1].Kind
	if kind == commit.Counter {
		return wordsIn(fmt.Sprint(l.Amount.Int64()))
	}
	return wordsOfContent(kind, l.Data)
}

// compareRevisions compares two runs that have both seen revisions. One is ahead if only its revisions lie in the fields
// that the migration has read. If none does, the earlier migrations decide, and then the fields that it has written.
func (r *ranking) compareRevisions(a, b *changeset) comparison {
	c := comparison{ahead: r.revisionsBetween(a, b), behind: r.revisionsBetween(b, a)}
	// decideBy sets the verdict by the revisions in some fields, and reports whether there are any.
	decideBy := func(fields map[string]bool) (found bool) {
		isIn := func(v revision) bool { return hasPrefixIn(v.path, fields) }
		byA := slices.ContainsFunc(c.ahead, isIn)
		byB := slices.ContainsFunc(c.behind, isIn)
		c.isAhead = byA && !byB
		c.isBehind = byB && !byA
		return byA || byB
	}
	if decideBy(fieldsRead(a, b, c)) {
		return c
	}

	if earlier := r.compareEarlier(a, b); earlier.isDecided() {
		c.isAhead, c.isBehind = earlier.isAhead, earlier.isBehind
		return c
	}

	written := make(map[string]bool)
	for _, e := range slices.Concat(a.effects, b.effects) {
		written[state.PathKey(fieldOf(e.path))] = true
	}
	decideBy(written)
	return c
}

// compareEarlier compares two runs by the earlier migrations of their devices. It is undecided if those disagree.
func (r *ranking) compareEarlier(a, b *changeset) (c comparison) {
	seenOnlyBy := func(run, other *changeset, runs []*changeset) *changeset {
		return r.best(where(runs, func(s *changeset) bool { return s != run && r.saw(run.first(), s) && !r.saw(other.first(), s) }))
	}
	for m, runs := range r.all.runs {
		x, y := seenOnlyBy(a, b, runs), seenOnlyBy(b, a, runs)
		if m != marker.LineEnd && x != nil && y != nil {
			c.isAhead = c.isAhead || r.compare(x, y).isAhead
			c.isBehind = c.isBehind || r.compare(x, y).isBehind
		}
	}
	if c.isAhead && c.isBehind {
		return comparison{}
	}
	return c
}

// fieldsRead returns the fields, by PathKey, that two runs have removed or quoted. A field counts as quoted if a word
// that its revision has changed also tells the runs' results apart.
func fieldsRead(a, b *changeset, c comparison) map[string]bool {
	read := make(map[string]bool)
	for _, e := range slices.Concat(a.effects, b.effects) {
		if e.cleared {
			read[state.PathKey(fieldOf(e.path))] = true
		}
	}

	ofA := a.words()
	ofB := b.words()
	onlyA := ofA.without(ofB)
	onlyB := ofB.without(ofA)
	noteQuoted := func(list []revision, newer, older words) {
		for _, v := range list {
			if v.gained.meets(newer) || v.lost.meets(older) {
				read[state.PathKey(fieldOf(v.path))] = true
			}
		}
	}
	noteQuoted(c.ahead, onlyA, onlyB)
	noteQuoted(c.behind, onlyB, onlyA)
	return read
}

func (s *changeset) words() words {
	all := make(words)
	for _, e := range s.effects {
		maps.Copy(all, e.words())
	}
	return all
}
