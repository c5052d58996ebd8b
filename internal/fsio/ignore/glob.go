package ignore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// glob is the compiled text of a pattern, without its "!".
type glob struct {
	dirOnly bool // a trailing slash
	rooted  bool // any other slash: it matches the path from its folder, and not a name at any depth
	parts   []part
}

// part matches one name of a path or, if it is "**", any number of names.
type part struct {
	anyDepth bool
	tokens   []token
}

// token matches one character of a set or, if it is "*", any number of characters.
type token struct {
	star    bool
	negated bool      // the set is all but the ranges
	ranges  [][2]rune // the first and last character of each
}

func (t *token) add(from, to rune) { t.ranges = append(t.ranges, [2]rune{from, to}) }

func (t *token) has(c rune) bool {
	return t.negated != slices.ContainsFunc(t.ranges, func(r [2]rune) bool { return r[0] <= c && c <= r[1] })
}

var (
	errEmpty   = errors.New("the pattern is empty")
	errEscape  = errors.New(`trailing backslash; / separates folders, and \ escapes the next character`)
	errBracket = errors.New(`a [ is not closed; [[] matches a bracket`)
)

// compileGlob parses UTF-8 text. Git treats a pattern that fails here as matching nothing.
func compileGlob(text string) (g glob, err error) {
	text, g.dirOnly = strings.CutSuffix(text, "/")
	g.rooted = strings.Contains(text, "/")
	text = strings.TrimPrefix(text, "/")
	if text == "" {
		return glob{}, errEmpty
	}
	for more := true; more; {
		var next part
		if next, text, more, err = cutPart(text); err != nil {
			return glob{}, err
		}
		next.anyDepth = next.anyDepth && g.rooted
		if next.anyDepth && !more { // "a/**" matches the content of a, not a itself
			g.parts = append(g.parts, part{tokens: []token{{star: true}}})
		}
		g.parts = append(g.parts, next)
	}
	return g, nil
}

// cutPart parses text up to the first slash outside of brackets, and reports whether there is one.
func cutPart(text string) (p part, rest string, more bool, err error) {
	stars := 0
	for text != "" && !more {
		var t token
		var c rune
		c, text = cutChar(text)
		escaped := c == '\\'
		if escaped {
			if text == "" {
				return p, "", false, errEscape
			}
			c, text = cutChar(text)
		}

		switch {
		case c == '/':
			more = true
			continue
		case c == '*' && !escaped:
			t.star = true
			stars++
		case c == '?' && !escaped:
			t.add(0, unicode.MaxRune)
		case c == '[' && !escaped:
			if t, text, err = cutSet(text); err != nil {
				return p, "", false, err
			}
		default:
			t.add(c, c)
		}
		p.tokens = append(p.tokens, t)
	}

	p.anyDepth = stars >= 2 && stars == len(p.tokens)
	return p, text, more, nil
}

// cutSet parses a bracket expression. text begins after its "[".
func cutSet(text string) (t token, rest string, err error) {
	t.negated = strings.HasPrefix(text, "!") || strings.HasPrefix(text, "^")
	if t.negated {
		text = text[1:]
	}

	// A "]" in the first position is an ordinary character.
	const none = -1
	from := rune(none) // the character at which a range may start
	for first := true; first || !strings.HasPrefix(text, "]"); first = false {
		if name, rest, ok := cutClass(text); ok {
			ranges := classRanges(name)
			if ranges == "" {
				return t, "", fmt.Errorf("unknown character class [:%s:]", name)
			}
			for ; ranges != ""; ranges = ranges[2:] {
				t.add(rune(ranges[0]), rune(ranges[1]))
			}
			text, from = rest, none
			continue
		}

		// A "-" makes a range only between two characters: not at either end, nor after a class or another range.
		isRange := from != none && strings.HasPrefix(text, "-") && !strings.HasPrefix(text, "-]")
		if isRange {
			text = text[1:]
		}
		text = strings.TrimPrefix(text, `\`)
		if text == "" {
			return t, "", errBracket
		}

		var c rune
		c, text = cutChar(text)
		if isRange {
			t.add(from, c)
			from = none
		} else {
			t.add(c, c)
			from = c
		}
	}
	return t, text[1:], nil
}

func cutChar(text string) (c rune, rest string) {
	c, size := utf8.DecodeRuneInString(text)
	return c, text[size:]
}

// cutClass parses a POSIX class such as [:digit:].
func cutClass(text string) (name, rest string, ok bool) {
	text, opened := strings.CutPrefix(text, "[:")
	name, rest, closed := strings.Cut(text, "]")
	name, colon := strings.CutSuffix(name, ":")
	return name, rest, opened && closed && colon
}

// classRanges returns the first and last byte of each range of a POSIX class; "" if there is no such class.
func classRanges(name string) string {
	return map[string]string{
		"alnum": "09AZaz", "alpha": "AZaz", "blank": "  \t\t", "cntrl": "\x00\x1f\x7f\x7f", "digit": "09", "graph": "!~",
		"lower": "az", "print": " ~", "punct": "!/:@[`{~", "space": "  \t\n\r\r", "upper": "AZ", "xdigit": "09AFaf",
	}[name]
}

// matches reports whether g matches one spelling of a path, given as its names from the pattern's folder.
func (g *glob) matches(path []name, dir bool, as spelling) bool {
	if len(g.parts) == 0 || (g.dirOnly && !dir) {
		return false
	}
	if !g.rooted {
		path = path[len(path)-1:]
	}
	return wildcard(len(g.parts), len(path),
		func(i int) bool { return g.parts[i].anyDepth },
		func(i, j int) bool { return g.parts[i].matches(path[j].spelled[as]) })
}

// endsLiterally reports whether the last name of g, which must be valid, has no star.
func (g *glob) endsLiterally() bool {
	return !slices.ContainsFunc(g.parts[len(g.parts)-1].tokens, func(t token) bool { return t.star })
}

func (p *part) matches(name []rune) bool {
	return wildcard(len(p.tokens), len(name),
		func(i int) bool { return p.tokens[i].star },
		func(i, j int) bool { return p.tokens[i].has(name[j]) })
}

// wildcard matches a pattern of m elements with a text of n. A star matches any run of the text, and any other element
// i matches one element j that fits. Only the latest star is retried, which bounds the steps by m·n.
func wildcard(m, n int, star func(i int) bool, fits func(i, j int) bool) bool {
	// i and j are the positions in the pattern and the text. After a mismatch, the latest star takes one more element,
	// and matching resumes from retryI and retryJ.
	i, retryI, retryJ := 0, -1, 0
	for j := 0; j < n; {
		switch {
		case i < m && star(i):
			i++
			retryI, retryJ = i, j
		case i < m && fits(i, j):
			i, j = i+1, j+1
		case retryI >= 0:
			retryJ++
			i, j = retryI, retryJ
		default:
			return false
		}
	}

	for i < m && star(i) {
		i++
	}
	return i == m
}
