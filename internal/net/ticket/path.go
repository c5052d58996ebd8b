package ticket

import (
	"sort"
	"strings"
)

// quotes may surround a pasted ticket and its path.
const quotes = "\"'`“”‘’"

// ParsePath is Parse for a ticket that a path may follow, as in TICKET/a/b. The path is empty or begins with a slash.
// A ticket that is repeated with different paths is ErrSeveral.
func ParsePath(s string) (t Ticket, path string, err error) {
	s = strings.ReplaceAll(s[:min(len(s), TextSizeMax)], "\x00", "")

	// Cut the path after each occurrence of the ticket, and parse the text that remains.
	passed := "" // the text before s, without its paths
	for i := 0; i < prefixesMax && strings.Contains(s, "/"); i++ {
		// The ticket ends with the shortest beginning of s that contains a whole one.
		end := sort.Search(len(s), func(n int) bool { return reduce(s[:n]).whole() == File })
		found, rest := cutPath(s[:end], s[end:])
		if found != "" {
			if path != "" && path != found {
				return Ticket{}, "", readError(ErrSeveral, File)
			}
			path = found
		}
		passed, s = passed+s[:end], rest
	}

	t, err = Parse(passed + s)
	return t, path, err
}

// cutPath takes the path from the text after a ticket. A name may hold any character, so a path ends only with the
// text, with its line if the text consists of whole lines, or with the quotation that the ticket opens.
func cutPath(before, after string) (path, rest string) {
	path = strings.TrimLeft(after, quotes)
	if !strings.HasPrefix(path, "/") {
		return "", after
	}

	// The path is inside a quotation if a quote precedes the ticket and none follows it directly.
	lead := strings.ToLower(before)
	lead = lead[:max(0, strings.LastIndex(lead, string(File)))]
	quoted := path == after && strings.TrimRight(lead, quotes) != lead

	if strings.HasSuffix(path, "\n") {
		end := strings.IndexAny(path, "\r\n")
		path, rest = path[:end], path[end:]
	}
	if end := strings.LastIndexAny(path, quotes); quoted && end >= 0 {
		path, rest = path[:end], path[end:]+rest
	}
	return path, rest
}
