package quill

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Quill compares texts by UTF-16 code units. An operation may therefore begin or end inside a surrogate pair, and insert
// half of one, while the result is well-formed. An insertion holds such a half in three bytes, as WTF-8 does.

const (
	halfSize = 3
	// halvesMax bounds the memory for hiding them. A delta has at most two in each operation.
	halvesMax = 1 << 16
)

func isHigh(unit uint16) bool { return 0xd800 <= unit && unit < 0xdc00 }
func isLow(unit uint16) bool  { return 0xdc00 <= unit && unit < 0xe000 }

func appendHalf(b []byte, unit uint16) []byte {
	return append(b, 0xed, 0x80|byte(unit>>6)&0x3f, 0x80|byte(unit)&0x3f)
}

// unitsOf returns the code units of an insertion. ok is false if it is no WTF-8.
func unitsOf(s string) (units []uint16, ok bool) {
	for len(s) > 0 {
		c, size := utf8.DecodeRuneInString(s)
		switch {
		case c != utf8.RuneError || size > 1:
			units = utf16.AppendRune(units, c)
		case len(s) >= halfSize && s[0] == 0xed && s[1]&0xe0 == 0xa0 && s[2]&0xc0 == 0x80:
			units = append(units, 0xd000|uint16(s[1]&0x3f)<<6|uint16(s[2]&0x3f))
			size = halfSize
		default:
			return nil, false
		}
		s = s[size:]
	}
	return units, true
}

// quoted returns an insertion for encoding/json, which would replace its halves.
func quoted(s string) any {
	if utf8.ValidString(s) {
		return s
	}
	units, ok := unitsOf(s)
	if !ok {
		return s
	}
	data := []byte{'"'}
	for _, unit := range units {
		data = fmt.Appendf(data, `\u%04x`, unit)
	}
	return json.RawMessage(append(data, '"'))
}

// hiddenHalves carries the halves of a delta through encoding/json, as a random word and their hexadecimal digits.
type hiddenHalves struct {
	word string
	left int // that are not restored yet
}

func hideHalves(data []byte) ([]byte, *hiddenHalves) {
	h := new(hiddenHalves)
	if !bytes.Contains(data, []byte(`\ud`)) && !bytes.Contains(data, []byte(`\uD`)) {
		return data, h
	}

	h.word = rand.Text()
	escapes := regexp.MustCompile(`\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|\\u[dD][89a-fA-F][[:xdigit:]]{2}|\\\\`)
	return escapes.ReplaceAllFunc(data, func(escape []byte) []byte {
		if len(escape) != len(`\ud800`) || h.left == halvesMax {
			return escape
		}
		h.left++
		return append([]byte(h.word), escape[len(`\u`):]...)
	}), h
}

func (h *hiddenHalves) restore(s string) string {
	if h.left == 0 {
		return s
	}
	parts := strings.Split(s, h.word)
	restored := []byte(parts[0])
	for _, part := range parts[1:] {
		unit, _ := strconv.ParseUint(part[:4], 16, 16) // four digits follow each word
		restored = append(appendHalf(restored, uint16(unit)), part[4:]...)
		h.left--
	}
	return string(restored)
}

// A unit is a code unit of a delta's result.
type unit struct {
	value  uint16
	source int // its position in the text; -1 if it is inserted
	op     int // that retains or inserts it; len(delta) behind the last
}

func (u unit) loneError() error {
	if u.source >= 0 {
		return fmt.Errorf("%w: the delta leaves half of the surrogate pair at %d", crdt.ErrPosition, u.source)
	}
	return fmt.Errorf("operation %d: %w: it inserts half of a surrogate pair", u.op, docvalue.ErrValue)
}

// wholeCharacters returns a delta with the same result that splits no surrogate pair. It applies the delta to the text's
// code units, and describes the result again by whole characters.
func wholeCharacters(text *docvalue.Node, delta Delta) (Delta, error) {
	if !splitsPair(text, delta) {
		return delta, nil
	}

	old := utf16.Encode([]rune(text.String()))
	units, err := compose(old, delta)
	if err != nil {
		return nil, err
	}
	rejoin(units)

	// The extra operation stands for the text that the delta retains implicitly at its end.
	w := rewriter{text: text, delta: append(slices.Clip(delta), Op{}), last: -1}
	for len(units) > 0 {
		size := 1
		if isHigh(units[0].value) && len(units) > 1 && isLow(units[1].value) {
			size = 2
		} else if utf16.IsSurrogate(rune(units[0].value)) {
			return nil, units[0].loneError()
		}
		w.add(units[:size])
		units = units[size:]
	}
	w.deleteUpTo(len(old))
	return w.finish(), nil
}

// splitsPair reports whether an operation ends inside a surrogate pair, or may insert half of one.
func splitsPair(text *docvalue.Node, delta Delta) bool {
	pos := 0
	end := text.End()
	for _, op := range delta {
		if !utf8.ValidString(op.Insert) {
			return true
		}
		pos += op.Retain + op.Delete
		if 0 < pos && pos < end.UTF16 && end.UTF16 > end.Runes {
			if _, err := text.Offset(pos, docvalue.UTF16); err != nil {
				return true
			}
		}
	}
	return false
}

// compose applies a delta to code units, as Quill does.
func compose(old []uint16, delta Delta) (units []unit, err error) {
	pos := 0
	for i, op := range delta {
		if err := op.check(); err != nil {
			return nil, fmt.Errorf("operation %d: %w", i, err)
		}
		if op.Retain+op.Delete > len(old)-pos {
			return nil, fmt.Errorf("operation %d: %w: it exceeds a text of length %d", i, crdt.ErrPosition, len(old))
		}
		if op.Embed != nil {
			op.Insert = marks.EmbedText
		}
		inserted, ok := unitsOf(op.Insert)
		if !ok {
			return nil, fmt.Errorf("operation %d: %w: a text must be UTF-8", i, docvalue.ErrValue)
		}

		for _, value := range inserted {
			units = append(units, unit{value, -1, i})
		}
		for k := range op.Retain {
			units = append(units, unit{old[pos+k], pos + k, i})
		}
		pos += op.Retain + op.Delete
	}

	for ; pos < len(old); pos++ {
		units = append(units, unit{old[pos], pos, len(delta)})
	}
	return units, nil
}

// rejoin moves an insertion out of the pair that it splits, where that gives the same text. The character is then
// retained, and so merges with concurrent edits of it.
func rejoin(units []unit) {
	for high, u := range units {
		if u.source < 0 || !isHigh(u.value) {
			continue
		}

		low := high + 1
		for low < len(units) && units[low].source < 0 {
			low++
		}

		switch {
		case low == high+1 || low == len(units) || units[low].source != u.source+1: // no insertion splits this pair
		case units[low-1].value == u.value:
			// The insertion ends with the same high half, so it can go before the pair.
			units[high], units[low-1] = unit{u.value, -1, units[high+1].op}, u
		case units[high+1].value == units[low].value:
			// The insertion begins with the same low half, so it can go behind the pair.
			units[high+1], units[low] = units[low], unit{units[low].value, -1, units[low-1].op}
		}
	}
}

// A rewriter describes a result character by character.
type rewriter struct {
	text   *docvalue.Node
	delta  Delta // the original
	result Delta
	pos    int    // in the text, in code units
	last   int    // the original of the result's last operation, or -1 if that cannot be continued
	typed  []rune // of the last operation
}

// add appends a character of one or two code units. It is retained if the text had it whole, and otherwise inserted.
func (w *rewriter) add(character []unit) {
	first, last := character[0], character[len(character)-1]
	if first.source >= 0 && last.source == first.source+len(character)-1 {
		w.deleteUpTo(first.source)
		w.begin(first.op, Op{Attributes: w.delta[first.op].Attributes})
		w.result[len(w.result)-1].Retain += len(character)
		w.pos += len(character)
		return
	}

	// The character gets the attributes of the operation that has inserted it, or one of its halves.
	origin := first.op
	if first.source >= 0 {
		origin = last.op
	}
	op := Op{Embed: w.delta[origin].Embed, Attributes: w.delta[origin].Attributes}
	if first.source >= 0 && last.source >= 0 { // a deletion has joined the halves of two characters
		at, _ := w.text.Offset(first.source, docvalue.UTF16)
		op.Attributes = AttributesAt(w.text, at.Runes)
		origin = -1
	}
	w.begin(origin, op)
	if len(character) == 2 {
		w.typed = append(w.typed, utf16.DecodeRune(rune(first.value), rune(last.value)))
	} else if op.Embed == nil {
		w.typed = append(w.typed, rune(first.value))
	}
}

// begin starts an operation, unless the last one has the same origin.
func (w *rewriter) begin(origin int, op Op) {
	if origin < 0 || origin != w.last {
		w.result = append(w.finish(), op)
		w.last = origin
	}
}

func (w *rewriter) deleteUpTo(pos int) {
	if pos > w.pos {
		w.begin(-1, Op{Delete: pos - w.pos})
		w.pos = pos
	}
}

func (w *rewriter) finish() Delta {
	if len(w.typed) > 0 {
		w.result[len(w.result)-1].Insert = string(w.typed)
		w.typed = nil
	}
	return w.result
}
