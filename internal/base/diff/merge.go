package diff

import (
	"cmp"
	"slices"
	"strings"
)

// An Edit puts Text in place of the bytes from Start to End-1.
type Edit struct {
	Start int    `json:"start"`
	End   int    `json:"end"`
	Text  string `json:"text,omitempty"`
}

// Edits returns the differences of [Text] with their content, so that a alone gives b.
func Edits(a, b string) (edits []Edit) {
	for _, h := range Text(a, b) {
		edits = append(edits, Edit{h.Start, h.End, b[h.ReplStart:h.ReplEnd]})
	}
	return edits
}

// Apply returns a text after edits that are sorted by Start. They may overlap: all their deletions and insertions count.
// Positions are cut to the text.
func Apply(text string, edits []Edit) string {
	var result strings.Builder
	done := 0
	for _, e := range edits {
		start := min(max(e.Start, done), len(text))
		result.WriteString(text[done:start])
		result.WriteString(e.Text)
		done = min(max(e.End, start), len(text))
	}
	result.WriteString(text[done:])
	return result.String()
}

// Merge returns a text with the changes that two others have made to base. Different replacements of one passage both
// stay, and what both have inserted in one place is there once.
func Merge(base, a, b string) string {
	switch {
	case a == base || a == b:
		return b
	case b == base:
		return a
	}

	// In one place an insertion precedes a replacement, which belongs to the characters behind that place.
	all := slices.Concat(Edits(base, a), Edits(base, b))
	slices.SortStableFunc(all, func(x, y Edit) int { return cmp.Or(cmp.Compare(x.Start, y.Start), cmp.Compare(x.End, y.End)) })
	for i := 1; i < len(all); i++ {
		switch x, y := &all[i-1], &all[i]; {
		case x.Start != y.Start && x.End != y.End:
		case repeats(x.Text, y.Text):
			y.Text = ""
		case repeats(y.Text, x.Text):
			x.Text = ""
		}
	}
	return Apply(base, all)
}

// repeats reports whether a text is another, or has it as whole lines.
func repeats(whole, part string) bool {
	lines := strings.Trim(part, "\n")
	return whole == part || (lines != "" && strings.Contains("\n"+whole+"\n", "\n"+lines+"\n"))
}
