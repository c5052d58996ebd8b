package marks

import (
	"strings"
	"unicode/utf8"
)

// An embed is stored as Unicode's object replacement character, with its JSON in an attribute that deltas do not show.
const (
	EmbedText = string(EmbedRune)
	EmbedName = "Embed:"

	EmbedRune = '\uFFFC'
)

// The private use area of Unicode. Its characters have as many bytes as an embed.
const (
	standInFirst = '\uE000'
	standInLast  = '\uF8FF'
)

// Distinguish prepares two texts for a comparison, to which all embeds are the same character. It replaces each by a
// character that stands for its identity, given by position, and that neither text has. All offsets stay.
func Distinguish(a, b string, inA, inB map[int]string) (string, string) {
	taken := make(map[rune]bool)
	for _, c := range a + b {
		if standInFirst <= c && c <= standInLast {
			taken[c] = true
		}
	}

	standIns := map[string]rune{"": EmbedRune}
	next := standInFirst
	replace := func(text string, identities map[int]string) string {
		pos := -1
		return strings.Map(func(c rune) rune {
			pos++
			if c != EmbedRune {
				return c
			}
			identity := identities[pos]
			if standIns[identity] == 0 {
				for taken[next] {
					next++
				}
				standIns[identity] = min(next, standInLast) // beyond 6,400 embeds, the rest share one
				next++
			}
			return standIns[identity]
		}, text)
	}
	return replace(a, inA), replace(b, inB)
}

// EmbedsIn returns the position of each U+FFFC in a text.
func EmbedsIn(text string) (list []int) {
	for pos := 0; ; pos++ {
		before, after, found := strings.Cut(text, EmbedText)
		if !found {
			return list
		}
		pos += utf8.RuneCountInString(before)
		list = append(list, pos)
		text = after
	}
}

// embedType returns the key of the JSON of an embed.
func embedType(value string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(value, `{"`), `"`)
	return name
}
