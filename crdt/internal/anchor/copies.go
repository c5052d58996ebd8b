package anchor

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// unmatched stands for the position of a character that the other text lacks.
const unmatched = -1

// An alignment leads from the characters of the ideal text to those of the real one.
type alignment struct {
	real      []int  // by position in the ideal text
	isCopied  []bool // likewise: the real text lacks the character itself
	nextCopy  []int  // likewise, and for the end: the real position of the first copied character from there on
	bare      []int  // the real positions of the embeds that the undo inserts, and that have no original left
	typed     []int  // the real positions of the characters that were typed after an undo, ascending
	realCount int
}

// align matches the characters that only the ideal text has with those that only the real one has. Text that was typed
// among copies or among their originals has another place in each text, and so takes no part in the comparison. An embed
// is known by the ID of its mark.
func align(u Undo, result string, idealEmbeds, realEmbeds map[int]string) alignment {
	ideal := []rune(u.IdealText)
	real := []rune(result)
	a := alignment{real: slices.Repeat([]int{unmatched}, len(ideal)), isCopied: make([]bool, len(ideal)), realCount: len(real)}

	// Characters that both texts have map directly. The rest are the originals and the copies.
	var originals, copies []int
	for pos, origin := range originsAfter(u.Runs, u.Ops) {
		if origin == unmatched {
			copies = append(copies, pos)
		} else {
			a.real[origin] = pos
		}
	}
	for pos := range ideal {
		if a.real[pos] == unmatched {
			originals = append(originals, pos)
			a.isCopied[pos] = true
		}
	}

	// The copies that the undo inserts have no mark yet, and are those of the embeds that have none there.
	isPlaced := make(map[string]bool)
	for _, id := range realEmbeds {
		isPlaced[id] = true
	}
	name := func(text []rune, embeds map[int]string, positions []int) (names []string) {
		for _, pos := range positions {
			if text[pos] == marks.EmbedRune && isPlaced[embeds[pos]] {
				names = append(names, marks.EmbedText+embeds[pos])
			} else {
				names = append(names, string(text[pos]))
			}
		}
		return names
	}
	isMatched := make(map[int]bool)
	for i, k := range match(name(ideal, idealEmbeds, originals), name(real, realEmbeds, copies)) {
		if k != unmatched {
			a.real[originals[i]] = copies[k]
			isMatched[copies[k]] = true
		}
	}
	for _, pos := range copies {
		if real[pos] == marks.EmbedRune && !isMatched[pos] && realEmbeds[pos] == "" {
			a.bare = append(a.bare, pos)
		}
	}

	// Computed backwards, so that each position inherits from the next.
	a.nextCopy = slices.Repeat([]int{unmatched}, len(ideal)+1)
	for pos := len(ideal) - 1; pos >= 0; pos-- {
		a.nextCopy[pos] = a.nextCopy[pos+1]
		if a.isCopied[pos] && a.real[pos] != unmatched {
			a.nextCopy[pos] = a.real[pos]
		}
	}
	return a
}

// originsAfter returns the position in the ideal text of each character that the real one has after some operations.
func originsAfter(runs []sequence.Run, ops []commit.Op) []int {
	var rest []int
	pos := 0
	for _, r := range runs {
		for i := 0; i < r.N && r.Is; i++ {
			if r.Was {
				rest = append(rest, pos+i)
			} else {
				rest = append(rest, unmatched)
			}
		}
		if r.Was {
			pos += r.N
		}
	}

	var done []int // an undo edits from front to back, so each character is copied once
	for _, s := range splicesIn(ops) {
		if s.Pos < len(done) {
			done, rest = done[:s.Pos], slices.Concat(done[s.Pos:], rest)
		}
		kept := s.Pos - len(done)
		done = append(done, rest[:kept]...)
		done = append(done, slices.Repeat([]int{unmatched}, s.New)...)
		rest = rest[kept+s.Old:]
	}
	return append(done, rest...)
}

// match returns the index in b of each element of a. Where undos have overlapped, copies are not in the order of their
// originals, so the rest of a comparison is matched by content.
func match(a, b []string) []int {
	matches := slices.Repeat([]int{unmatched}, len(a))
	left := make(map[string][]int)
	i, k := 0, 0
	for _, h := range append(diff.List(a, b), diff.Hunk{Start: len(a)}) {
		for ; i < h.Start; i, k = i+1, k+1 {
			matches[i] = k
		}
		for ; k < h.ReplEnd; k++ {
			left[b[k]] = append(left[b[k]], k)
		}
		i = h.End
	}

	for i, name := range a {
		if matches[i] == unmatched && len(left[name]) > 0 {
			matches[i] = left[name][0]
			left[name] = left[name][1:]
		}
	}
	return matches
}

// behindCopies returns the ideal positions of the characters that precede an original, but follow its copy.
func (a alignment) behindCopies() (positions []int) {
	for pos, real := range a.real {
		if next := a.nextCopy[pos]; !a.isCopied[pos] && next != unmatched && next < real {
			positions = append(positions, pos)
		}
	}
	return positions
}

// forget leaves the characters at some ideal positions unmatched.
func (a alignment) forget(positions []int) {
	for _, pos := range positions {
		a.real[pos] = unmatched
	}
}

// carry returns a mark of the ideal text in the real one.
func (a alignment) carry(m marks.Mark) marks.Mark {
	start := marks.Anchor{Pos: a.realCount, Side: marks.Gone}
	end := marks.Anchor{Side: marks.Gone}
	for pos := m.Start.Pos; pos < m.End.Pos; pos++ {
		if a.real[pos] != unmatched {
			start.Pos = a.real[pos]
			break
		}
	}
	for pos := m.End.Pos - 1; pos >= m.Start.Pos; pos-- {
		if a.real[pos] != unmatched {
			end.Pos = a.real[pos] + 1
			break
		}
	}

	carried := marks.Mark{Style: m.Style, Start: a.anchor(m.Start, start), End: a.anchor(m.End, end)}
	if carried.End.Pos < end.Pos {
		carried.End = end
	}
	return carried
}

// fit adjusts a carried mark to text that was typed among the originals, and so lies behind all their copies. The mark
// keeps the copies that it has in the ideal text, and gets no others. spare has the typed text that it then lacks.
// onCopies has the mark as earlier undos have written it.
func (a alignment) fit(ideal, m marks.Mark, onCopies []marks.Mark) (fitted, spare marks.Mark) {
	first, last := a.realCount, -1 // of its copies
	for pos := ideal.Start.Pos; pos < ideal.End.Pos; pos++ {
		if a.isCopied[pos] && a.real[pos] != unmatched {
			first = min(first, a.real[pos])
			last = max(last, a.real[pos])
		}
	}
	if last >= 0 && first < m.Start.Pos {
		m.Start = marks.Anchor{Pos: first, Side: marks.Gone}
	}

	// Concurrent undos may have put the next copy, which is not the mark's, before some that are.
	next := a.nextCopy[ideal.End.Pos]
	splitsCopies := m.Start.Pos < next && next < min(last, m.End.Pos)
	if splitsCopies || (last < next && m.Start.Pos <= next && next < m.End.Pos) {
		m.End = marks.Anchor{Pos: next, Side: marks.Gone}
	}
	m.End = a.endAmongTyped(m, last, onCopies)

	start, end := a.realCount, 0
	for pos := ideal.Start.Pos; pos < ideal.End.Pos; pos++ {
		isCutOff := a.real[pos] >= m.End.Pos && (splitsCopies || !a.isCopied[pos])
		if isCutOff && !a.isTypedBehind(a.real[pos], onCopies) {
			start = min(start, a.real[pos])
			end = max(end, a.real[pos]+1)
		}
	}
	return m, marks.New(m.Style, start, end)
}

// endAmongTyped moves the end of a mark so that the text which was typed behind its last copy keeps its format. The ideal
// history has that text before the originals, so only the marks on the copies show which format it had.
func (a alignment) endAmongTyped(m marks.Mark, lastCopy int, onCopies []marks.Mark) marks.Anchor {
	first, _ := slices.BinarySearch(a.typed, max(lastCopy, m.Start.Pos))
	for _, pos := range a.typed[first:] {
		isCovered := slices.ContainsFunc(onCopies, func(o marks.Mark) bool { return o.Start.Pos <= pos && pos < o.End.Pos })
		switch {
		case pos < m.End.Pos && a.isTypedBehind(pos, onCopies):
			return marks.Anchor{Pos: pos, Side: marks.Gone}
		case pos == m.End.Pos && isCovered:
			m.End = marks.Anchor{Pos: pos + 1, Side: marks.Gone}
		case pos >= m.End.Pos:
			return m.End
		}
	}
	return m.End
}

// isTypedBehind reports whether the character at a real position was typed behind a mark that an undo had written.
func (a alignment) isTypedBehind(pos int, onCopies []marks.Mark) bool {
	_, isTyped := slices.BinarySearch(a.typed, pos)
	reaches := func(m marks.Mark) bool { return pos < m.End.Pos }
	return isTyped && len(onCopies) > 0 && !slices.ContainsFunc(onCopies, reaches)
}

// secondCopies returns marks for the embeds that an undo restores although another's copies of them are there. They lie
// beside those, in the same order.
func (a alignment) secondCopies(ideal []marks.Mark) (list []marks.Mark) {
	if len(a.bare) == 0 {
		return nil
	}
	firsts := slices.DeleteFunc(slices.Clone(ideal), func(m marks.Mark) bool {
		return !isEmbed(m) || !a.isCopied[m.Start.Pos] || a.real[m.Start.Pos] == unmatched
	})
	distance := func(m marks.Mark) int {
		return max(a.bare[0]-a.real[m.Start.Pos], a.real[m.Start.Pos]-a.bare[len(a.bare)-1])
	}
	slices.SortStableFunc(firsts, func(x, y marks.Mark) int { return distance(x) - distance(y) })
	firsts = firsts[:min(len(firsts), len(a.bare))]
	slices.SortFunc(firsts, func(x, y marks.Mark) int { return x.Start.Pos - y.Start.Pos })

	for i, m := range firsts {
		list = append(list, marks.New(m.Style, a.bare[i], a.bare[i]+1))
	}
	return list
}

// anchor returns an anchor at the counterpart of its character, or else the nearest place.
func (a alignment) anchor(ideal, nearest marks.Anchor) marks.Anchor {
	switch {
	case ideal.Side == marks.Before && ideal.Pos < len(a.real) && a.real[ideal.Pos] != unmatched:
		return marks.Anchor{Pos: a.real[ideal.Pos], Side: ideal.Side}
	case ideal.Side == marks.After && ideal.Pos > 0 && a.real[ideal.Pos-1] != unmatched:
		return marks.Anchor{Pos: a.real[ideal.Pos-1] + 1, Side: ideal.Side}
	}
	return nearest
}

// isEmbed reports whether a mark makes a character an embed.
func isEmbed(m marks.Mark) bool {
	return m.Style != nil && m.Name == marks.EmbedName && m.Value != "" && !m.IsEmpty()
}

// embedsAmong returns the IDs of the marks of embeds, by position.
func embedsAmong(list []marks.Mark) map[int]string {
	ids := make(map[int]string)
	for _, m := range list {
		if isEmbed(m) {
			ids[m.Start.Pos] = max(embedID(m.ID), ids[m.Start.Pos])
		}
	}
	return ids
}

// A Locus is a character: a present one by its position, or a deleted one by its number.
type Locus struct {
	At        int
	IsDeleted bool
}

// Embeds returns the ID of each mark that makes a character an embed.
func (x *Index) Embeds(registers []Register) map[Locus]string {
	ids := make(map[Locus]string)
	for _, p := range x.pin(registers) {
		if p.style.Name != marks.EmbedName || p.style.Value == "" || p.start.atEdge {
			continue
		}
		at := Locus{x.tracker.Number(p.start.element), true}
		if pos, ok := x.tracker.Present(p.start.element); ok {
			at = Locus{At: pos}
		}
		ids[at] = embedID(p.ID)
	}
	return ids
}

// spareMark follows the ID of a mark in that of a second one which an undo makes of it.
const spareMark = "+"

func embedID(id string) string {
	id, _, _ = strings.Cut(id, spareMark)
	return id
}
