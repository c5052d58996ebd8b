package absorb

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// The page's history tells the twin's elements from the page's own. Without it only whole lines are paired, since a
// finer guess could delete the page's own words.

// units is the code points of a text, or the encoded elements of a list.
type units []string

// missing is the position of a unit that the page lacks.
const missing = -1

// A layout is the page's text or list, by the origin of its units.
type layout struct {
	all    units
	isText bool
	kept   []int // the positions of the units that no withdrawal will delete
	copies []int // of those that stem from the twin or the shared template
	copied int   // the number of copies, with those that the page's users have deleted
}

func (m *merging) layoutOf(p *edit.Path, all units, isText bool) layout {
	l := layout{all: all, isText: isText}
	o, page := m.tx.Find(p), m.tx.Doc()
	if o == nil {
		return l
	}

	stands := func(n int) bool { return m.isMerge(n) && !m.hasLost(n) }
	for _, s := range o.Sequence().Outline(&page.History.Graph, page.Rules) {
		isCopy := stands(s.Inserted) || (m.template.isShared && m.template.has(s.Inserted))
		if isCopy && !s.IsVoid && !slices.ContainsFunc(s.Deleted, stands) {
			l.copied += s.N
		}

		isKept := !m.hasLost(s.Inserted)
		for pos := s.Pos; pos < s.Pos+s.Width(); pos++ {
			if isKept {
				l.kept = append(l.kept, pos)
			}
			if isCopy {
				l.copies = append(l.copies, pos)
			}
		}
	}
	return l
}

func (l layout) at(positions []int) units {
	found := make(units, len(positions))
	for i, pos := range positions {
		found[i] = l.all[pos]
	}
	return found
}

// A passage is content of the twin, and the position of each of its units in the page.
type passage struct {
	units
	at []int // ascending, or missing
}

// traced returns the twin's earlier content as a passage, if the page's history accounts for all of it.
func (l layout) traced(was units) (p passage, ok bool) {
	copies := l.at(l.copies)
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
			p.at[i] = l.copies[k]
		}
	}
	return p, true
}

// guessed returns the lines of some content that the page has too, and those that are wanted all the same. isWhole
// reports that this is all of them.
func (l layout) guessed(content units, isWanted func(line string) bool) (p passage, isWhole bool) {
	theirs, own := l.lines(content), l.lines(l.at(l.kept))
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
				pos = l.kept[own.starts[k]+offset]
			}
			p.units, p.at = append(p.units, unit), append(p.at, pos)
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
