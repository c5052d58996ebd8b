package ignore

import (
	"errors"
	"fmt"
	"strings"
)

// pattern is one line of a .gitignore.
type pattern struct {
	negated  bool // "!": a match is included again
	dirOnly  bool // a trailing slash
	anchored bool // any other slash: it matches the path from its folder, and not a name at any depth
	parts    []part
	typed    string // the member of Options.Exclude that it comes from
}

// part matches one name of a path or, if it is "**", any number of names.
type part struct {
	anyDepth bool
	tokens   []token
}

// token matches one byte of a set or, if it is "*", any number of bytes. Git matches bytes, not characters.
type token struct {
	star bool
	set  [256 / 8]byte
}

func (t *token) add(from, to byte) {
	for b := int(from); b <= int(to); b++ {
		t.set[b/8] |= 1 << (b % 8)
	}
}

func (t *token) has(b byte) bool { return t.set[b/8]&(1<<(b%8)) != 0 }

var (
	errEmpty   = errors.New("the pattern is empty")
	errEscape  = errors.New(`trailing backslash; / separates folders, and \ escapes the next character`)
	errBracket = errors.New(`a [ is not closed; [[] matches a bracket`)
)

// compile parses a pattern. Git treats one that fails here as matching nothing.
func compile(text string) (p pattern, err error) {
	text, p.negated = strings.CutPrefix(text, "!")
	text, p.dirOnly = strings.CutSuffix(text, "/")
	p.anchored = strings.Contains(text, "/")
	text = strings.TrimPrefix(text, "/")
	if text == "" {
		return p, errEmpty
	}
	for more := true; more; {
		var next part
		if next, text, more, err = cutPart(text); err != nil {
			return p, err
		}
		next.anyDepth = next.anyDepth && p.anchored
		if next.anyDepth && !more { // "a/**" matches the content of a, not a itself
			p.parts = append(p.parts, part{tokens: []token{{star: true}}})
		}
		p.parts = append(p.parts, next)
	}
	return p, nil
}

// cutPart parses text up to the first slash outside of brackets, and reports whether there is one.
func cutPart(text string) (p part, rest string, more bool, err error) {
	stars := 0
	for text != "" && !more {
		var t token
		c, escaped := text[0], text[0] == '\\'
		text = text[1:]
		if escaped {
			if text == "" {
				return p, "", false, errEscape
			}
			c, text = text[0], text[1:]
		}
		switch {
		case c == '/':
			more = true
			continue
		case c == '*' && !escaped:
			t.star = true
			stars++
		case c == '?' && !escaped:
			t.add(0, 255)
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

// cutSet parses a bracket expression, from behind its "[".
func cutSet(text string) (t token, rest string, err error) {
	negated := strings.HasPrefix(text, "!") || strings.HasPrefix(text, "^")
	if negated {
		text = text[1:]
	}
	const none = -1
	from := none // the byte at which a range may start
	for first := true; first || !strings.HasPrefix(text, "]"); first = false {
		if name, rest, ok := cutClass(text); ok {
			ranges := classRanges(name)
			if ranges == "" {
				return t, "", fmt.Errorf("unknown character class [:%s:]", name)
			}
			for ; ranges != ""; ranges = ranges[2:] {
				t.add(ranges[0], ranges[1])
			}
			text, from = rest, none
			continue
		}
		isRange := from != none && strings.HasPrefix(text, "-") && !strings.HasPrefix(text, "-]")
		if isRange {
			text = text[1:]
		}
		text = strings.TrimPrefix(text, `\`)
		if text == "" {
			return t, "", errBracket
		}
		if isRange {
			t.add(byte(from), text[0])
			from = none
		} else {
			t.add(text[0], text[0])
			from = int(text[0])
		}
		text = text[1:]
	}
	if negated {
		for i := range t.set {
			t.set[i] ^= 0xff
		}
	}
	return t, text[1:], nil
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

// matches reports whether p matches a path, given as its names from the pattern's folder.
func (p *pattern) matches(names []string, dir bool) bool {
	if p.dirOnly && !dir {
		return false
	}
	if !p.anchored {
		names = names[len(names)-1:]
	}
	return wildcard(len(p.parts), len(names),
		func(i int) bool { return p.parts[i].anyDepth },
		func(i, j int) bool {
			if p.typed != "" {
				return p.parts[i].matches(fold(names[j]))
			}
			return p.parts[i].matches(names[j])
		})
}

func (p *part) matches(name string) bool {
	return wildcard(len(p.tokens), len(name),
		func(i int) bool { return p.tokens[i].star },
		func(i, j int) bool { return p.tokens[i].has(name[j]) })
}

// wildcard matches a pattern of m elements with a text of n. A star takes any run of the text, and
// another element i one element j that fits. Only the latest star is retried, which bounds the steps by m·n.
func wildcard(m, n int, star func(i int) bool, fits func(i, j int) bool) bool {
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
