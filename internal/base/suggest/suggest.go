// Package suggest makes "did you mean" hints: the closest name to a misspelled one, or the ASCII character for a
// typographic one.
package suggest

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
