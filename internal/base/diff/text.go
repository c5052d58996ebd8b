package diff

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Two unrelated sentences share a "the" by chance, and two unrelated words a letter or two.
const (
	chanceWordsMax   = 16 // bytes
	chanceRatio      = 4  // how many times longer the replacements on both sides of such words are
	chanceLettersMax = 2
)

// Text returns the hunks that turn a into b, in order. Offsets are in bytes and never inside a code point.
//
// It compares lines, then the words of changed lines, then the characters of changed words. A word
// that has little in common with its replacement is replaced whole.
func Text(a, b string) []Hunk {
	t := texts{a: a, b: b, budget: stepsMax}
	var hunks []Hunk
	for _, lines := range t.lines() {
		for _, words := range t.refine(lines, cutWord, areChanceWords) {
			hunks = append(hunks, t.characters(words)...)
		}
	}
	t.slide(hunks)
	return hunks
}

// texts are the two sides of a comparison.
type texts struct {
	a, b   string
	budget int
}

// lines returns the changed lines. Lines are paired regardless of indentation and line ends, so that
// reformatting a text does not hide which of them were added or removed.
func (t *texts) lines() (hunks []Hunk) {
	// a and b are the offsets reached in the two texts. pairUpTo walks over lines that refine has paired, and adds a
	// hunk for each pair that differs in its white space.
	var a, b int
	pairUpTo := func(end int) {
		for a < end {
			_, sizeA := cutLine(t.a[a:])
			_, sizeB := cutLine(t.b[b:])
			if t.a[a:a+sizeA] != t.b[b:b+sizeB] {
				hunks = append(hunks, Hunk{a, a + sizeA, b, b + sizeB})
			}
			a, b = a+sizeA, b+sizeB
		}
	}

	for _, h := range t.refine(Hunk{0, len(t.a), 0, len(t.b)}, cutLine, areFiller) {
		pairUpTo(h.Start)
		hunks = append(hunks, h)
		a, b = h.End, h.ReplEnd
	}
	pairUpTo(len(t.a))
	return hunks
}

// A cutter returns the size of the first token of a text, and the part of it that is compared.
type cutter func(text string) (token string, size int)

// refine returns the hunks within h. Two hunks become one where the text that is kept between them is
// weak evidence of a match.
func (t *texts) refine(h Hunk, cut cutter, weak func(kept string, left, right Hunk) bool) []Hunk {
	if !h.replaces() {
		if h.size() == 0 {
			return nil
		}
		return []Hunk{h}
	}

	ids := make(symbols)
	a, offsetA := tokenize(t.a[h.Start:h.End], cut, ids)
	b, offsetB := tokenize(t.b[h.ReplStart:h.ReplEnd], cut, ids)

	// Convert each hunk from tokens to bytes, and merge it with its predecessors while the text between is weak.
	var hunks []Hunk
	for _, d := range align(a, b, &t.budget) {
		next := Hunk{int(offsetA[d.Start]), int(offsetA[d.End]), int(offsetB[d.ReplStart]), int(offsetB[d.ReplEnd])}.within(h)
		for len(hunks) > 0 {
			last := hunks[len(hunks)-1]
			if !weak(t.a[last.End:next.Start], last, next) {
				break
			}
			next.Start, next.ReplStart = last.Start, last.ReplStart
			hunks = hunks[:len(hunks)-1]
		}
		hunks = append(hunks, next)
	}
	return hunks
}

// tokenize returns the symbols of a text, and where each begins and the last ends.
func tokenize(text string, cut cutter, ids symbols) (tokens []rune, offsets []uint32) {
	for at := 0; at < len(text); {
		token, n := cut(text[at:])
		tokens = append(tokens, ids.of(token))
		offsets = append(offsets, uint32(at))
		at += n
	}
	return tokens, append(offsets, uint32(len(text)))
}

// areFiller reports whether lines, such as blank ones, say nothing about which paragraphs correspond.
func areFiller(lines string, _, _ Hunk) bool {
	return !strings.ContainsFunc(lines, isAlphanumeric) && !hasObject(lines)
}

// hasObject reports whether a text has a character of private use. It stands for an object, and never recurs by chance.
func hasObject(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf && unicode.Is(unicode.Co, r) })
}

// areChanceWords never rejects a line end, since concurrent edits between the lines need it.
func areChanceWords(words string, left, right Hunk) bool {
	beside := min(left.removed(), left.inserted(), right.removed(), right.inserted())
	return len(words) <= min(chanceWordsMax, beside/chanceRatio) && !strings.Contains(words, "\n") && !hasObject(words)
}

func areChanceLetters(letters string, left, right Hunk) bool {
	areFew := len(letters) <= min(left.size(), right.size()) && utf8.RuneCountInString(letters) <= chanceLettersMax
	return areFew && !strings.Contains(letters, "\n") && !hasObject(letters)
}

// characters refines changed words if more than two thirds of the shorter side stay, as with a typo
// or an ending. Otherwise two new words for an old one would merge into a third that nobody wrote.
func (t *texts) characters(h Hunk) []Hunk {
	for h.replaces() && t.a[h.End-1] == t.b[h.ReplEnd-1] && isSpace(rune(t.a[h.End-1])) {
		h.End--
		h.ReplEnd--
	}
	fine := t.refine(h, cutRune, areChanceLetters)
	kept := (h.size() - distance(fine)) / 2
	if !h.replaces() || 3*kept > 2*min(h.removed(), h.inserted()) || hasObject(t.a[h.Start:h.End]) {
		return fine
	}
	return []Hunk{h}
}

// slide moves each insertion or deletion of lines to the start of a line, where that gives the same text.
func (t *texts) slide(hunks []Hunk) {
	for i, h := range hunks {
		if h.replaces() {
			continue
		}

		// A hunk may move only through the kept text between its neighbours.
		before, after := h.Start, len(t.a)-h.End // kept bytes
		if i > 0 {
			before = h.Start - hunks[i-1].End
		}
		if i+1 < len(hunks) {
			after = hunks[i+1].Start - h.End
		}

		text, start, end := t.a, h.Start, h.End
		if h.inserted() > 0 {
			text, start, end = t.b, h.ReplStart, h.ReplEnd
		}
		n := shiftToLine(text, start, end, before, after)
		hunks[i] = h.within(Hunk{Start: n, ReplStart: n})
	}
}

// shiftToLine returns by how many bytes text[start:end] can move, at most before to the left or after
// to the right, to become whole lines. It is 0 if it cannot.
func shiftToLine(text string, start, end, before, after int) int {
	// A range can move by one byte if the byte that it gains equals the one that it loses. Try the left first.
	whole := func(n int) bool { return (start+n == 0 || text[start+n-1] == '\n') && text[end+n-1] == '\n' }
	for n := 0; ; n-- {
		if whole(n) {
			return n
		}
		if n == -before || text[start+n-1] != text[end+n-1] {
			break
		}
	}
	for n := 0; n < after && text[start+n] == text[end+n]; n++ {
		if whole(n + 1) {
			return n + 1
		}
	}
	return 0
}

func cutLine(text string) (string, int) {
	line, rest, _ := strings.Cut(text, "\n")
	return strings.TrimSpace(line), len(text) - len(rest)
}

// cutWord cuts a word, or any other character, with its combining marks and the spaces after it.
func cutWord(text string) (string, int) {
	first, n := utf8.DecodeRuneInString(text)
	if first == '\n' {
		return text[:n], n
	}
	rest := strings.TrimLeftFunc(text[n:], func(r rune) bool {
		if inWord(first) && inWord(r) {
			return true
		}
		return r >= utf8.RuneSelf && unicode.IsMark(r)
	})
	n = len(text) - len(strings.TrimLeftFunc(rest, isSpace))
	return text[:n], n
}

func cutRune(text string) (string, int) {
	_, n := utf8.DecodeRuneInString(text)
	return text[:n], n
}

// inWord reports whether r is a letter or digit of a script that puts spaces between words.
func inWord(r rune) bool {
	return isAlphanumeric(r) && (r < utf8.RuneSelf ||
		!unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar))
}

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

func isSpace(r rune) bool { return r == ' ' || r == '\t' }
