package webfile

import (
	"cmp"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/unixfs"
)

// Sort puts links in the order in which people look for names: 2 comes before 10, a beside A.
func Sort(links []unixfs.Link) {
	type named struct {
		lower string
		unixfs.Link
	}
	all := make([]named, len(links))
	for i, l := range links {
		all[i] = named{strings.ToLower(l.Name), l}
	}
	slices.SortFunc(all, func(a, b named) int { return cmp.Or(natural(a.lower, b.lower), strings.Compare(a.Name, b.Name)) })
	for i, l := range all {
		links[i] = l.Link
	}
}

// natural compares two strings, and treats a run of digits as a number.
func natural(a, b string) int {
	// Skip the common prefix, but not the digits at its end: they belong to the number that differs.
	at := 0 // of the first difference
	for at < len(a) && at < len(b) && a[at] == b[at] {
		at++
	}
	for at > 0 && strings.IndexByte(digits, a[at-1]) >= 0 {
		at--
	}
	a, b = a[at:], b[at:]

	// Numbers may be too long to parse. Without leading zeros, the longer one is the larger.
	n, m := a[:len(a)-len(strings.TrimLeft(a, digits))], b[:len(b)-len(strings.TrimLeft(b, digits))]
	if n != "" && m != "" {
		n, m = strings.TrimLeft(n, "0"), strings.TrimLeft(m, "0")
		if c := cmp.Or(cmp.Compare(len(n), len(m)), strings.Compare(n, m)); c != 0 {
			return c
		}
	}
	return strings.Compare(a, b)
}
