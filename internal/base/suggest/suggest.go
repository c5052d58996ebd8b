// Package suggest makes "did you mean" hints: the closest name to a misspelled one, or the ASCII character for a
// typographic one.
package suggest

import (
	"fmt"
	"strings"
	"unicode"
)

// Nearest returns the first of the names that is closest to name, and the number of
// single-byte edits between the two. It returns "" if there are no names.
func Nearest(name string, names []string) (nearest string, edits int) {
	for i, n := range names {
		if d := distance(name, n); i == 0 || d < edits {
			nearest, edits = n, d
		}
	}
	return nearest, edits
}

// distance returns the Levenshtein distance between a and b.
func distance(a, b string) int {
	// row is one row of the usual table: row[j] is the distance between the part of a so far and b[:j].
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, diagonal+1)
		}
	}
	return row[len(b)]
}

// Stray names the first character of text that a word processor or web page has put in place of a plain
// one, and says what to type. It returns "" if there is none.
func Stray(text string) string {
	for _, r := range text {
		switch {
		case strings.ContainsRune("“”„‟‘’‚‛«»＂″", r):
			return fmt.Sprintf(`%c is a curly quote: type a straight quote (")`, r)
		case strings.ContainsRune("‐‑‒–—−", r):
			return fmt.Sprintf("%c is a typographic dash: type a hyphen (-), or two before a long flag", r)
		case r == '…':
			return "… means that the value was cut short: copy all of it"
		case r >= '！' && r <= '～':
			return fmt.Sprintf("%c is a full-width character: type %c", r, r-'！'+'!')
		case r != ' ' && unicode.Is(unicode.Zs, r):
			return fmt.Sprintf("%U is not a plain space: type the value again", r)
		case unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("%U is an invisible character: type the value again", r)
		}
	}
	return ""
}
