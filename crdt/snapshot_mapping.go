package crdt

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/pack"
)

// kept reports whether the object holds state that a snapshot must keep.
func (o *object) kept() bool {
	if m, ok := o.content.(*mapping); ok {
		return len(o.made) > 0 || slices.ContainsFunc(m.children, (*object).kept)
	}
	return len(o.made) > 0 || !o.content.spent()
}

func (w *writer) object(o *object) {
	w.b = append(pack.AppendSized(w.b, o.name.key), byte(o.name.kind))
	w.dots(o.made, nil)
	o.content.encode(w)
}

// largeMin is the number of children from which a map is sorted as bytes.
const largeMin = 1 << 10

// mapping writes a map's objects in the order of their names.
func (w *writer) mapping(m *mapping) {
	if len(m.children) >= largeMin {
		w.largeMapping(m)
		return
	}
	list := slices.DeleteFunc(slices.Clone(m.children), func(o *object) bool { return !o.kept() })
	slices.SortFunc(list, func(a, b *object) int { return a.name.compare(b.name) })
	w.uint(len(list))
	for _, o := range list {
		w.object(o)
	}
}

// largeMapping encodes the objects in the order of memory and then sorts the bytes, which avoids most cache misses.
func (w *writer) largeMapping(m *mapping) {
	before, shared := w.b, ""
	w.b = make([]byte, 0, m.sizeHint())
	records := make([]record, 0, len(m.children))
	for _, o := range m.children {
		if !o.kept() {
			continue
		}
		if len(records) == 0 {
			shared = o.name.key
		}
		shared = sharedPrefix(shared, o.name.key)
		first := len(w.b)
		w.object(o)
		records = append(records, record{first: first, end: len(w.b)})
	}
	encoded := w.b
	for i := range records {
		var rank [8]byte
		key, _ := records[i].name(encoded)
		copy(rank[:], key[len(shared):])
		records[i].rank = binary.BigEndian.Uint64(rank[:])
	}
	w.b = slices.Grow(pack.AppendUint(before, len(records)), len(encoded)+crc32.Size)
	for _, r := range sortRecords(records, encoded) {
		w.b = append(w.b, encoded[r.first:r.end]...)
	}
}

// sizeHint returns about the size of the children's encoding, if they are registers.
func (m *mapping) sizeHint() (size int) {
	const numbers = 9 // bytes of lengths, counts, the kind and a commit
	for _, o := range m.children {
		size += len(o.name.key) + numbers
		if r, ok := o.content.(*register); ok && r.live() {
			size += len(r.dots[0].value)
		}
	}
	return size
}

func sharedPrefix(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// record is the place of an encoded object.
type record struct {
	rank       uint64 // the first bytes of its key that differ within the map
	first, end int
}

func (r record) name(encoded []byte) (key []byte, kind byte) {
	size, n := binary.Uvarint(encoded[r.first:])
	end := r.first + n + int(size)
	return encoded[r.first+n : end], encoded[end]
}

// sortRecords returns the records by key and kind. It may reuse their memory.
func sortRecords(records []record, encoded []byte) []record {
	compare := func(a, b record) int {
		x, k := a.name(encoded)
		y, l := b.name(encoded)
		return cmp.Or(bytes.Compare(x, y), cmp.Compare(k, l))
	}
	records = sortByRank(records)
	for first, end := 0, 0; first < len(records); first = end {
		for end < len(records) && records[end].rank == records[first].rank {
			end++
		}
		slices.SortFunc(records[first:end], compare)
	}
	return records
}

// sortByRank is a radix sort, from the lowest byte up.
func sortByRank(from []record) []record {
	to := make([]record, len(from))
	for shift := 0; shift < 64; shift += 8 {
		var next [256]int
		for _, r := range from {
			next[byte(r.rank>>shift)]++
		}
		if slices.Contains(next[:], len(from)) {
			continue
		}
		sum := 0
		for digit, count := range next {
			next[digit], sum = sum, sum+count
		}
		for _, r := range from {
			digit := byte(r.rank >> shift)
			to[next[digit]] = r
			next[digit]++
		}
		from, to = to, from
	}
	return from
}
