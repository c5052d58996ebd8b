package ticket

import "regexp"

// Hide takes out of a text what may be a ticket of either kind, whole or not, but for its mark.
func Hide(s string) string { return File.Hide(Document.Hide(s)) }

// Hide takes out of a text what may be a ticket of this kind, whole or not, but for its mark.
func (k Kind) Hide(s string) string {
	mark := regexp.MustCompile("(?i)" + string(k)).FindStringIndex(s)
	if mark == nil {
		return s
	}
	part := regexp.MustCompile(`[A-Za-z0-9]{16,}`) // it may be on several lines
	return s[:mark[1]] + part.ReplaceAllString(s[mark[1]:], "…")
}
