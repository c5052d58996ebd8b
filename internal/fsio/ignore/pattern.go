package ignore

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

// A spelling is a form in which a name is compared with patterns.
type spelling int

const (
	asBytes      spelling = iota // each byte is a character, as for git
	asTypedBytes                 // the same after fold, for Options.Exclude
	asKeyBytes                   // the bytes of filename.Key, which "??" may mean
	asKey                        // the characters of filename.Key
	asFold                       // the characters of filename.Fold
	spellings
)

// name is one name of a path.
type name struct {
	spelled [spellings][]rune
	isASCII bool
}

func spell(text string) name {
	key := filename.Key(text)
	return name{isASCII: filename.IsASCII(text), spelled: [spellings][]rune{
		asBytes:      widen(text),
		asTypedBytes: widen(fold(text)),
		asKeyBytes:   widen(key),
		asKey:        []rune(key),
		asFold:       []rune(filename.Fold(text)),
	}}
}

// widen makes a character of each byte.
func widen(text string) []rune {
	chars := make([]rune, len(text))
	for i := range chars {
		chars[i] = rune(text[i])
	}
	return chars
}

// pattern is one line of a .gitignore.
type pattern struct {
	negated bool   // "!": a match is included again
	typed   string // the member of Options.Exclude that it comes from
	isASCII bool

	// The text in three spellings. The last two match nothing if they are malformed.
	bytes, key, folded glob
}

func compile(text string) (p pattern, err error) {
	text, p.negated = strings.CutPrefix(text, "!")
	p.isASCII = filename.IsASCII(text)
	if p.bytes, err = compileGlob(string(widen(text))); err != nil {
		return p, err
	}

	if utf8.ValidString(text) {
		p.key, _ = compileGlob(filename.Key(text))
		p.folded, _ = compileGlob(filename.Fold(text))
	}
	return p, nil
}

// matchesExactly compares p with the bytes of a path, given as its names from the pattern's folder.
func (p *pattern) matchesExactly(path []name, dir bool) bool {
	if p.typed != "" {
		return p.bytes.matches(path, dir, asTypedBytes)
	}
	return p.bytes.matches(path, dir, asBytes)
}

// matchesAlike tries every spelling. It calls ignoresCase only if the answer depends on it.
func (p *pattern) matchesAlike(path []name, dir bool, ignoresCase func() bool) bool {
	if p.matchesExactly(path, dir) {
		return true
	}

	hasOtherSpellings := !p.isASCII || slices.ContainsFunc(path, func(n name) bool { return !n.isASCII })
	if hasOtherSpellings && (p.key.matches(path, dir, asKey) || p.bytes.matches(path, dir, asKeyBytes)) {
		return true
	}
	return p.folded.matches(path, dir, asFold) && ignoresCase()
}
