package absorb

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// The page's history tells the twin's elements from the page's own. Without it only whole lines are paired, since a
// finer guess could delete the page's own words.

// units is the code points of a text, or the encoded elements of a list.
type units []string

// These stand for the position of a unit that the page lacks.
const (
	missing = -1 // its users have deleted it, or it cannot be found
	owed    = -2 // only lost merges have deleted it
)

// A passage is some content, and the position of each of its units in the page.
type passage struct {
	units
	at []int // ascending, or missing, or owed
}

func (p *passage) add(unit string, pos int) { p.units, p.at = append(p.units, unit), append(p.at, pos) }

// end returns the position behind the last unit that the page has.
func (p passage) end() int { return slices.Max(append([]int{missing}, p.at...)) + 1 }

// A layout is the page's text or list, by the origin of its units.
type layout struct {
	all    units
	isText bool
	kept   passage // the units that no withdrawal will delete
	copies passage // those that stem from the twin or the shared template
	copied int     // the number of copies, with those that the page's users have deleted
	rivals units   // those that rival merges have brought
}

func (m *merging) layoutOf(p *edit.Path, all units, isText bool) layout {
	l := layout{all: all, isText: isText}
	o, page := m.tx.Find(p), m.tx.Doc()
	if o == nil {
		return l
	}

	stands := func(n int) bool { return m.isMerge(n) && !m.hasLost(n) }
	isDoubtful := m.doubtfulMerges()
	for _, s := range o.Sequence().Outline(&page.History.Graph, page.Rules) {
		if s.IsVoid || m.hasLost(s.Inserted) {
			continue
		}
		isOwed := m.unsettled.areAll(s.Deleted)
		isCopy := stands(s.Inserted) || (m.template.isShared && m.template.has(s.Inserted))
		if isCopy && (isOwed || !slices.ContainsFunc(s.Deleted, m.isMerge)) {
			l.copied += s.N
		}

		content := all[s.Pos : s.Pos+s.Width()]
		if len(m.rivals) > 0 && m.rivals[m.markerOf(s.Inserted)] {
			l.rivals = append(l.rivals, content...)
		}
		if isOwed {
			content = unitsOf(page, m.read, o, s)
		}
		isKept := !isDoubtful(s.Inserted)
		for i, unit := range content {
			pos := s.Pos + i
			if isOwed {
				pos = owed
			}
			if isKept {
				l.kept.add(unit, pos)
			}
			if isCopy {
				l.copies.add(unit, pos)
			}
		}
	}

	// Another twin may have brought an owed line back.
	shown := l.lines(l.withoutLines(l.kept, isOwedLine).units).set()
	l.kept = l.withoutLines(l.kept, func(key string, at []int) bool { return isOwedLine(key, at) && shown[key] })
	return l
}

func isOwedLine(_ string, at []int) bool { return slices.Max(at) == owed }

// withoutLines returns a passage without some of its lines.
func (l layout) withoutLines(p passage, isUnwanted func(key string, at []int) bool) (rest passage) {
	all := l.lines(p.units)
	for i, key := range all.keys {
		if start, end := all.starts[i], all.starts[i+1]; !isUnwanted(key, p.at[start:end]) {
			rest.units, rest.at = append(rest.units, p.units[start:end]...), append(rest.at, p.at[start:end]...)
		}
	}
	return rest
}

// unitsOf reads a stretch of a text or list from the history, so it may be deleted.
func unitsOf(d *core.Doc, read *core.Reader, o *state.Object, s sequence.Stretch) units {
	past := d.Rollback(d.Rules.Tips(), d.History.Count())
	if o.Name.Kind == commit.List {
		values, err := state.ListElements(past, o).Append(nil, s.First, s.N)
		read.Fail(err)
		return values
	}
	letters, err := state.TextElements(past, o).Append(nil, s.First, s.N)
	read.Fail(err)
	return strings.Split(string(letters), "")
}

// withoutGaps returns a passage without the units that a merge must insert anew if the twin has them now, and the splices
// that remove those. They are the owed ones, and the lines that the page's users have deleted and the twin has changed:
// what the twin has put in the place of such a line must not lack the letters that both share.
func (l layout) withoutGaps(p passage, now units) (rest passage, splices []marks.Splice) {
	stays := l.lines(now).set()
	old := l.lines(p.units)
	for i, key := range old.keys {
		start, end := old.starts[i], old.starts[i+1]
		isGone := !stays[key] && slices.Max(p.at[start:end]) < 0
		for k := start; k < end; k++ {
			last := len(splices) - 1
			switch {
			case !isGone && p.at[k] != owed:
				rest.add(p.units[k], p.at[k])
			case last >= 0 && splices[last].Pos == len(rest.units):
				splices[last].Old++
			default:
				splices = append(splices, marks.Splice{Pos: len(rest.units), Old: 1})
			}
		}
	}
	return rest, splices
}

// traced returns the twin's earlier content as a passage, if the page's history accounts for all of it.
func (l layout) traced(was units) (p passage, ok bool) {
	copies := l.copies.units
	rest := copies
	for _, unit := range was {
		if len(rest) > 0 && rest[0] == unit {
			rest = rest[1:]
		}
	}
	isAdded := func(unit string) bool { return unit != "\n" } // merges end the passage's last line
	if l.copied < len(was) || slices.ContainsFunc(rest, isAdded) {
		return p, false
	}

	p = passage{was, pairs(len(was), l.diff(was, copies))}
	for i, k := range p.at {
		if k != missing {
			p.at[i] = l.copies.at[k]
		}
	}
	return p, true
}

// guessed returns the lines of some content that the page has too, and those that are wanted all the same. isWhole
// reports that this is all of them.
func (l layout) guessed(content units, isWanted func(line string) bool) (p passage, isWhole bool) {
	theirs, own := l.lines(content), l.lines(l.kept.units)
	var partners []int
	if start := indexOf(own.keys, theirs.keys); start >= 0 {
		for i := range theirs.keys {
			partners = append(partners, start+i)
		}
	} else {
		partners = pairs(len(theirs.keys), diff.List(theirs.keys, own.keys))
	}

	for i, k := range partners {
		if k == missing && !isWanted(theirs.keys[i]) {
			continue
		}
		for offset, unit := range content[theirs.starts[i]:theirs.starts[i+1]] {
			pos := missing
			if k != missing && own.starts[k]+offset < own.starts[k+1] { // the page's last line may lack its end
				pos = l.kept.at[own.starts[k]+offset]
			}
			p.add(unit, pos)
		}
	}
	return p, len(p.units) == len(content)
}

// lines holds the lines of a text without their ends, or the elements of a list.
type lines struct {
	keys   []string
	starts []int // of each, and then the length
}

func (l layout) lines(content units) lines {
	found := lines{starts: []int{0}}
	for i, unit := range content {
		if l.isText && unit != "\n" && i+1 < len(content) {
			continue
		}
		key := strings.Join(content[found.starts[len(found.keys)]:i+1], "")
		if l.isText {
			key = strings.TrimSuffix(key, "\n")
		}
		found.keys, found.starts = append(found.keys, key), append(found.starts, i+1)
	}
	return found
}

func (l lines) set() map[string]bool {
	has := make(map[string]bool)
	for _, key := range l.keys {
		has[key] = true
	}
	return has
}

// indexOf returns where a part begins in a list, or -1.
func indexOf(list, part []string) int {
	for start := range len(list) - len(part) + 1 {
		if slices.Equal(list[start:start+len(part)], part) {
			return start
		}
	}
	return -1
}

// diff returns hunks that count units.
func (l layout) diff(a, b units) []diff.Hunk {
	if !l.isText {
		return diff.List(a, b)
	}
	counter := func(u units) func(offset int) int {
		count, size := 0, 0
		return func(offset int) int {
			for ; size < offset; count++ {
				size += len(u[count])
			}
			return count
		}
	}
	inA, inB := counter(a), counter(b)
	hunks := diff.Text(strings.Join(a, ""), strings.Join(b, ""))
	for i, h := range hunks {
		hunks[i] = diff.Hunk{Start: inA(h.Start), End: inA(h.End), ReplStart: inB(h.ReplStart), ReplEnd: inB(h.ReplEnd)}
	}
	return hunks
}

// changes is diff for a text of which some units of b are known to be new. A line of only such units shares no letter with
// the lines that it replaces, or a concurrent deletion of those would damage it.
func (l layout) changes(a, b units, isNew []bool) (hunks []diff.Hunk) {
	if !slices.Contains(isNew, true) {
		return l.diff(a, b)
	}
	old, now := l.lines(a), l.lines(b)
	isNewLine := func(i int) bool {
		end := now.starts[i+1]
		return end <= len(isNew) && b[end-1] == "\n" && !slices.Contains(isNew[now.starts[i]:end], false)
	}

	// Cut the new lines out of the comparison, unless the old text has them too.
	var rest units
	var origins []int // of its units in b
	partners := pairs(len(now.keys), diff.List(now.keys, old.keys))
	for i, partner := range partners {
		for k := now.starts[i]; k < now.starts[i+1] && (partner != missing || !isNewLine(i)); k++ {
			rest, origins = append(rest, b[k]), append(origins, k)
		}
	}

	// The hunks are what lies between the units that stay.
	var next diff.Hunk
	keep := func(i, k int) {
		next.End, next.ReplEnd = i, k
		if next.Start < i || next.ReplStart < k {
			hunks = append(hunks, next)
		}
		next = diff.Hunk{Start: i + 1, ReplStart: k + 1}
	}
	for i, k := range pairs(len(a), l.diff(a, rest)) {
		if k != missing {
			keep(i, origins[k])
		}
	}
	keep(len(a), len(b))
	return hunks
}

// pairs returns, for each of n items, its index after some hunks, or missing.
func pairs(n int, hunks []diff.Hunk) []int {
	indexes := make([]int, n)
	shift := 0
	for i := range indexes {
		for ; len(hunks) > 0 && hunks[0].End <= i; hunks = hunks[1:] {
			shift = hunks[0].ReplEnd - hunks[0].End
		}
		indexes[i] = i + shift
		if len(hunks) > 0 && hunks[0].Start <= i {
			indexes[i] = missing
		}
	}
	return indexes
}
