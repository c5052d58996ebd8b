package state

import (
	"iter"
	"slices"
)

// chunkMax is the maximum number of values in a chunk of a column.
const chunkMax = 512

// column holds the values of a list in chunks, so that an insertion or deletion in a long list moves only one chunk's
// values.
//
// Invariant: no chunk is empty.
type column struct {
	chunks [][]string
	n      int
}

// find returns the chunk that holds the value at pos, or else the last chunk, and the offset in it.
func (c *column) find(pos int) (chunk, at int) {
	for ; chunk < len(c.chunks)-1 && pos >= len(c.chunks[chunk]); chunk++ {
		pos -= len(c.chunks[chunk])
	}
	return chunk, pos
}

// Insert inserts values at pos.
func (c *column) Insert(pos int, values []string) {
	if len(values) == 0 {
		return
	}
	c.n += len(values)
	if len(c.chunks) == 0 {
		c.chunks = [][]string{nil}
	}
	i, at := c.find(pos)
	if whole := slices.Insert(c.chunks[i], at, values...); len(whole) <= chunkMax {
		c.chunks[i] = whole
	} else {
		var parts [][]string
		for part := range slices.Chunk(whole, chunkMax/2) {
			parts = append(parts, slices.Clone(part))
		}
		c.chunks = slices.Replace(c.chunks, i, i+1, parts...)
	}
}

// Delete deletes n values from pos on.
func (c *column) Delete(pos, n int) {
	c.n -= n
	for n > 0 {
		i, at := c.find(pos)
		k := min(n, len(c.chunks[i])-at)
		c.chunks[i] = slices.Delete(c.chunks[i], at, at+k)
		n -= k
		if len(c.chunks[i]) == 0 {
			c.chunks = slices.Delete(c.chunks, i, i+1)
		} else if i > 0 && len(c.chunks[i-1])+len(c.chunks[i]) <= chunkMax/2 {
			c.chunks[i-1] = append(c.chunks[i-1], c.chunks[i]...)
			c.chunks = slices.Delete(c.chunks, i, i+1)
		}
	}
}

// Part returns n values from pos on.
func (c *column) Part(pos, n int) []string {
	part := make([]string, 0, n)
	i, at := c.find(pos)
	for ; len(part) < n; i, at = i+1, 0 {
		chunk := c.chunks[i][at:]
		part = append(part, chunk[:min(len(chunk), n-len(part))]...)
	}
	return part
}

// All yields the values in order.
func (c *column) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, chunk := range c.chunks {
			for _, v := range chunk {
				if !yield(v) {
					return
				}
			}
		}
	}
}

// Len returns the number of values.
func (c *column) Len() int { return c.n }
