// Package uri recognizes the scheme of a reference such as ipfs://CID, in the spellings that people paste: in any case
// (RFC 3986), and with or without the slashes.
package uri

import "strings"

// Cut returns what follows the scheme of text, and whether it has that scheme. If not, it returns text.
func Cut(text, scheme string) (rest string, found bool) {
	name, rest, found := strings.Cut(text, ":")
	if !found || len(name) != len(scheme) || !strings.EqualFold(name, scheme) { // folding alone would take ſ for s
		return text, false
	}
	return strings.TrimPrefix(rest, "//"), true
}

// Has reports whether text has a scheme.
func Has(text, scheme string) bool {
	_, found := Cut(text, scheme)
	return found
}
