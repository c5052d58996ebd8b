// Package rope (inner: import it only for [Unit], use crdt) stores a long text for fast edits at any position.
//
// Positions count Unicode code points, as in all of crdt, and convert to and from UTF-8 bytes
// and the UTF-16 units of JavaScript, Java and LSP. Text is not normalised.
//
// A rope is a list of blocks, each a list of chunks of up to 1 KiB. A search skips whole blocks
// and chunks by size, and the last chunk is cached for the next keystroke.
//
// Invariant: every chunk is non-empty, valid UTF-8.
package rope

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf8"
)

// Unit is a unit of positions and sizes.
type Unit int

// The units.
const (
	Runes Unit = iota // Unicode code points
	Bytes             // UTF-8 bytes
	UTF16             // UTF-16 code units
	units
)

const (
	chunkMax = 1 << 10 // bytes
	chunkMin = chunkMax / 4
	blockMax = 64 // chunks
)

// size is a length in each unit.
type size [units]int

func (s *size) add(t size, sign int) {
	for u := range s {
		s[u] += sign * t[u]
	}
}

// measure returns the size of valid UTF-8, eight bytes at a time.
func measure(text []byte) size {
	const high = 0x8080808080808080
	s := size{Runes: len(text), Bytes: len(text), UTF16: len(text)}
	for len(text) > 0 {
		var word uint64
		if len(text) >= 8 {
			word, text = binary.LittleEndian.Uint64(text), text[8:]
		} else {
			word, text = uint64(text[0]), text[1:]
		}
		if word&high == 0 {
			continue
		}
		continuing := bits.OnesCount64(word &^ (word << 1) & high)
		// A byte 1111xxxx begins a code point that has two units of UTF-16.
		pairs := bits.OnesCount64(word & (word << 1) & (word << 2) & (word << 3) & high)
		s[Runes] -= continuing
		s[UTF16] += pairs - continuing
	}
	return s
}

// chunk is a piece of text.
type chunk struct {
	text         []byte
	runes, utf16 int32
}

func newChunk(text []byte) chunk {
	s := measure(text)
	return chunk{text, int32(s[Runes]), int32(s[UTF16])}
}

func (c *chunk) size() size { return size{int(c.runes), len(c.text), int(c.utf16)} }

// byteAt converts a position in the unit to a byte offset in the chunk. A position inside a code point yields the start
// of that code point.
func (c *chunk) byteAt(pos int, u Unit) int {
	if int(c.runes) == len(c.text) {
		return pos
	}
	for i := 0; i < len(c.text); {
		_, n := utf8.DecodeRune(c.text[i:])
		width := [units]int{1, n, 1 + n/4}[u]
		if pos < width {
			return i
		}
		pos -= width
		i += n
	}
	return len(c.text)
}

// block is some chunks.
type block struct {
	chunks []chunk
	size   size
}

// place locates a chunk, and holds the size of the text before it.
type place struct {
	block, chunk int
	before       size
}

// Rope is a text. The zero value is empty. It is not safe for concurrent use.
type Rope struct {
	blocks []*block
	size   size
	last   place // where the last edit was, if valid
	valid  bool
}

// Len is its length in the unit.
func (r *Rope) Len(u Unit) int { return r.size[u] }

// find returns the chunk that contains a position. At a boundary it returns the chunk before it, or with after set the
// chunk after it.
func (r *Rope) find(pos int, u Unit, after bool) place {
	beyond := func(n int) bool { return n > pos || (n == pos && !after) }
	if p := r.last; r.valid && p.before[u] <= pos && (p.before[u] < pos || after || pos == 0) {
		if beyond(p.before[u] + r.blocks[p.block].chunks[p.chunk].size()[u]) {
			return p
		}
	}
	var p place
	for p.block < len(r.blocks)-1 && !beyond(p.before[u]+r.blocks[p.block].size[u]) {
		p.before.add(r.blocks[p.block].size, 1)
		p.block++
	}
	chunks := r.blocks[p.block].chunks
	for p.chunk < len(chunks)-1 && !beyond(p.before[u]+chunks[p.chunk].size()[u]) {
		p.before.add(chunks[p.chunk].size(), 1)
		p.chunk++
	}
	return p
}

// Insert puts text, which must be valid UTF-8, before the code point at pos.
func (r *Rope) Insert(pos int, text []byte) {
	if len(text) == 0 {
		return
	}
	if len(r.blocks) == 0 {
		r.blocks = []*block{{}}
		r.fill(place{}, 0, text)
		return
	}
	p := r.find(pos, Runes, false)
	b := r.blocks[p.block]
	c := &b.chunks[p.chunk]
	at := c.byteAt(pos-p.before[Runes], Runes)
	if len(c.text)+len(text) > chunkMax {
		whole := slices.Concat(c.text[:at], text, c.text[at:])
		r.grow(b, c.size(), -1)
		r.fill(p, 1, whole)
		return
	}
	c.text = slices.Insert(c.text, at, text...)
	s := measure(text)
	c.runes += int32(s[Runes])
	c.utf16 += int32(s[UTF16])
	r.grow(b, s, 1)
	r.last, r.valid = p, true
}

// grow adds s, times sign, to the sizes of a block and of the rope.
func (r *Rope) grow(b *block, s size, sign int) {
	b.size.add(s, sign)
	r.size.add(s, sign)
}

// fill replaces n chunks by text, cut into pieces of about the same size.
func (r *Rope) fill(p place, n int, text []byte) {
	count := (len(text) + chunkMax*3/4 - 1) / (chunkMax * 3 / 4)
	pieces := make([]chunk, 0, count)
	for k := count; k > 0; k-- {
		end := len(text) / k
		for end < len(text) && !utf8.RuneStart(text[end]) {
			end++
		}
		if end > 0 {
			pieces = append(pieces, newChunk(slices.Clone(text[:end])))
		}
		text = text[end:]
	}
	b := r.blocks[p.block]
	for _, c := range pieces {
		r.grow(b, c.size(), 1)
	}
	b.chunks = slices.Replace(b.chunks, p.chunk, p.chunk+n, pieces...)
	r.valid = false
	if len(b.chunks) > blockMax {
		r.divide(p.block)
	}
}

// divide splits a block into blocks that are half full.
func (r *Rope) divide(i int) {
	var parts []*block
	for chunks := range slices.Chunk(r.blocks[i].chunks, blockMax/2) {
		b := &block{chunks: slices.Clone(chunks)}
		for _, c := range chunks {
			b.size.add(c.size(), 1)
		}
		parts = append(parts, b)
	}
	r.blocks = slices.Replace(r.blocks, i, i+1, parts...)
}

// Delete removes n code points from pos on.
func (r *Rope) Delete(pos, n int) {
	for n > 0 {
		p := r.find(pos, Runes, true)
		b := r.blocks[p.block]
		c := &b.chunks[p.chunk]
		k := min(n, p.before[Runes]+int(c.runes)-pos)
		from := c.byteAt(pos-p.before[Runes], Runes)
		to := c.byteAt(pos-p.before[Runes]+k, Runes)
		s := measure(c.text[from:to])
		c.text = slices.Delete(c.text, from, to)
		c.runes -= int32(s[Runes])
		c.utf16 -= int32(s[UTF16])
		r.grow(b, s, -1)
		n -= k
		r.last, r.valid = p, true
		if len(c.text) < chunkMin {
			r.tidy(p)
		}
	}
}

// tidy joins a small chunk with a neighbour, or removes it if it is empty.
func (r *Rope) tidy(p place) {
	b := r.blocks[p.block]
	if i := p.chunk; len(b.chunks[i].text) == 0 {
		b.chunks = slices.Delete(b.chunks, i, i+1)
		r.valid = false
	} else if i := max(0, p.chunk-1); i+1 < len(b.chunks) {
		l, m := &b.chunks[i], &b.chunks[i+1]
		if len(l.text)+len(m.text) <= chunkMax/2 {
			l.text = append(l.text, m.text...)
			l.runes += m.runes
			l.utf16 += m.utf16
			b.chunks = slices.Delete(b.chunks, i+1, i+2)
			r.valid = false
		}
	}
	r.join(max(0, p.block-1))
	if len(b.chunks) == 0 {
		r.blocks = slices.DeleteFunc(r.blocks, func(x *block) bool { return x == b })
	}
}

// join merges blocks i and i+1 if they are small.
func (r *Rope) join(i int) {
	if i+1 >= len(r.blocks) || len(r.blocks[i].chunks)+len(r.blocks[i+1].chunks) > blockMax/2 {
		return
	}
	next := r.blocks[i+1]
	r.blocks[i].chunks = append(r.blocks[i].chunks, next.chunks...)
	r.blocks[i].size.add(next.size, 1)
	r.blocks = slices.Delete(r.blocks, i+1, i+2)
	r.valid = false
}

// Append appends the code points from pos on, n of them, to buf.
func (r *Rope) Append(buf []byte, pos, n int) []byte {
	r.visit(pos, n, func(text []byte) { buf = append(buf, text...) })
	return buf
}

// Part returns n code points from pos on.
func (r *Rope) Part(pos, n int) string {
	var b strings.Builder
	b.Grow(max(r.Convert(pos+n, Runes, Bytes)-r.Convert(pos, Runes, Bytes), 0))
	r.visit(pos, n, func(text []byte) { b.Write(text) })
	return b.String()
}

// visit passes n code points from pos on to f, in pieces.
func (r *Rope) visit(pos, n int, f func([]byte)) {
	if n <= 0 {
		return
	}
	p := r.find(pos, Runes, true)
	from := r.blocks[p.block].chunks[p.chunk].byteAt(pos-p.before[Runes], Runes)
	skip := pos - p.before[Runes]
	for i := p.block; i < len(r.blocks); i++ {
		chunks := r.blocks[i].chunks
		for k := p.chunk; k < len(chunks); k++ {
			c := &chunks[k]
			if have := int(c.runes) - skip; have < n {
				f(c.text[from:])
				n -= have
				from, skip = 0, 0
				continue
			}
			f(c.text[from:c.byteAt(skip+n, Runes)])
			return
		}
		p.chunk = 0
	}
}

// String is the whole text.
func (r *Rope) String() string { return r.Part(0, r.size[Runes]) }

// Convert converts a position from one unit to another. A position inside a code point moves to the start of that code
// point, and one outside the text to the nearest end.
func (r *Rope) Convert(pos int, from, to Unit) int {
	if pos <= 0 || len(r.blocks) == 0 {
		return 0
	}
	if pos >= r.size[from] {
		return r.size[to]
	}
	p := r.find(pos, from, true)
	c := &r.blocks[p.block].chunks[p.chunk]
	inside := measure(c.text[:c.byteAt(pos-p.before[from], from)])
	return p.before[to] + inside[to]
}
