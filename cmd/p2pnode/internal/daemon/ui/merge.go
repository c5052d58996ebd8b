package ui

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// A splice replaces the range [From, To) of a text.
type splice struct {
	From int    `json:"from"`
	To   int    `json:"to"`
	Text string `json:"text"`
}

// splices turn a into b. They are in order, and count bytes of a.
func splices(a, b string) (list []splice) {
	for _, h := range diff.Text(a, b) {
		list = append(list, splice{h.Start, h.End, b[h.ReplStart:h.ReplEnd]})
	}
	return list
}

// An attempt says whether the stored text may have some of an editor's typing already.
type attempt int

const (
	first    attempt = iota
	repeated         // the answer to an earlier one was lost
)

// merge combines two edits of base as a document combines concurrent commits: every insertion stays, and what
// either side deleted is gone. In a repeated attempt, of two insertions at one place, one that begins the other is
// dropped, so that nothing doubles. In a first one they are two people's, however alike.
func merge(base, mine, theirs string, a attempt) string {
	all := append(splices(base, theirs), splices(base, mine)...)
	slices.SortStableFunc(all, func(x, y splice) int { return cmp.Or(x.From-y.From, x.To-y.To) })

	// end is the offset in base up to which bytes have been copied or deleted. Two splices of the same range are twins,
	// and the sort has made them adjacent.
	var out strings.Builder
	last, end := splice{From: -1}, 0
	for _, s := range all {
		out.WriteString(base[end:max(end, s.From)])
		switch twin := a == repeated && s.From == last.From && s.To == last.To; {
		case twin && strings.HasPrefix(last.Text, s.Text): // already written
		case twin:
			out.WriteString(strings.TrimPrefix(s.Text, last.Text))
		default:
			out.WriteString(s.Text)
		}
		last, end = s, max(end, s.To)
	}
	return out.String() + base[end:]
}

// browserSplices are splices that count UTF-16 code units, as JavaScript does.
func browserSplices(a, b string) []splice {
	list := []splice{}
	offset, units := 0, 0
	advance := func(to int) int {
		for _, r := range a[offset:to] {
			units += utf16.RuneLen(r)
		}
		offset = to
		return units
	}
	for _, s := range splices(a, b) {
		list = append(list, splice{advance(s.From), advance(s.To), s.Text})
	}
	return list
}

// asTyped returns a text as a textarea holds it, where every line ends with LF.
func asTyped(text string) string { return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text) }

// mergeTyped is merge for a base and an edit from a textarea. The result ends its lines as most of stored does.
func mergeTyped(base, typed, stored string, a attempt) string {
	merged := merge(asTyped(base), asTyped(typed), asTyped(stored), a)
	if 2*strings.Count(stored, "\r\n") > strings.Count(stored, "\n") {
		return strings.ReplaceAll(merged, "\n", "\r\n")
	}
	return merged
}
