package docvalue

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Unit is a unit of positions in a text.
type Unit string

// The units. Any other value means code points.
const (
	Runes Unit = "runes" // Unicode code points
	UTF16 Unit = "utf16" // UTF-16 code units, as in JavaScript
	Bytes Unit = "bytes" // of UTF-8
)

// Offset is a position or length in a text, in every unit. In an array all three are the index.
type Offset struct{ Runes, UTF16, Bytes int }

// In returns the offset in one unit.
func (o Offset) In(u Unit) int {
	switch u {
	case UTF16:
		return o.UTF16
	case Bytes:
		return o.Bytes
	}
	return o.Runes
}

func (o Offset) plus(p Offset) Offset {
	return Offset{o.Runes + p.Runes, o.UTF16 + p.UTF16, o.Bytes + p.Bytes}
}

func sizeOfRune(r rune) Offset { return Offset{1, utf16.RuneLen(r), utf8.RuneLen(r)} }

// sizeOf measures valid UTF-8, eight bytes at a time.
func sizeOf(s string) Offset {
	const highBits = 0x8080808080808080
	size := Offset{len(s), len(s), len(s)}
	for len(s) > 0 {
		var word [8]byte
		s = s[copy(word[:], s):]
		if w := binary.LittleEndian.Uint64(word[:]); w&highBits != 0 {
			continuations := bits.OnesCount64(w &^ (w << 1) & highBits)              // 10xxxxxx
			pairs := bits.OnesCount64(w & (w << 1) & (w << 2) & (w << 3) & highBits) // 11110xxx needs two UTF-16 units
			size.Runes -= continuations
			size.UTF16 += pairs - continuations
		}
	}
	return size
}

// chunkMax is the size of a rope's chunks in bytes. An edit copies one chunk and the list of all, so for texts of a
// few megabytes both cost about the same.
const chunkMax = 4 << 10

// A rope is an immutable text. Its chunks are valid UTF-8 and not empty.
type rope []*chunk

type chunk struct {
	text string
	size Offset
}

func (r rope) end() (end Offset) {
	for _, c := range r {
		end = end.plus(c.size)
	}
	return end
}

// seek returns the last code point boundary at or before pos, with its chunk and its byte in that chunk.
func (r rope) seek(pos int, u Unit) (at Offset, i, inChunk int) {
	for ; i < len(r)-1 && at.plus(r[i].size).In(u) <= pos; i++ {
		at = at.plus(r[i].size)
	}
	if len(r) == 0 {
		return at, 0, 0
	}

	// In an ASCII chunk all units agree. Any other chunk is scanned.
	if c := r[i]; c.size.Runes == c.size.Bytes {
		n := min(max(pos-at.In(u), 0), c.size.Bytes)
		return at.plus(Offset{n, n, n}), i, n
	}

	start := at.Bytes
	for _, c := range r[i].text {
		next := at.plus(sizeOfRune(c))
		if next.In(u) > pos {
			break
		}
		at = next
	}
	return at, i, at.Bytes - start
}

// splice replaces the code points from start to end, which must be in range, and returns them too.
func (r rope) splice(start, end int, s string) (_ rope, old string) {
	_, first, from := r.seek(start, Runes)
	_, last, to := r.seek(end, Runes)

	// Make s the new content of the touched chunks. A short result takes in the next chunk, so that deletions do not
	// leave many tiny ones.
	if len(r) > 0 {
		touched := r[first : last+1].String()
		to += len(touched) - len(r[last].text)
		s, old = touched[:from]+s+touched[to:], strings.Clone(touched[from:to])
		last++
		if len(s) < chunkMax/4 && last < len(r) {
			s, last = s+r[last].text, last+1
		}
	}

	// Cut s into chunks of about equal size, at code point boundaries.
	var chunks rope
	for n := (len(s) + chunkMax - 1) / chunkMax; n > 0; n-- {
		size := len(s) / n
		for size < len(s) && !utf8.RuneStart(s[size]) {
			size++
		}
		chunks, s = append(chunks, &chunk{s[:size], sizeOf(s[:size])}), s[size:]
	}
	return slices.Concat(r[:first], chunks, r[last:]), old
}

func (r rope) String() string {
	if len(r) == 1 {
		return r[0].text
	}
	var b strings.Builder
	b.Grow(r.end().Bytes)
	for _, c := range r {
		b.WriteString(c.text)
	}
	return b.String()
}
