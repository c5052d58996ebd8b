package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// The encoded objects of a large map are sorted by name with few cache misses. Each begins with the length of its key,
// the key, and its kind.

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

// sortRecords returns the records by key and kind. All keys begin with shared. It may reuse their memory.
func sortRecords(records []record, encoded []byte, shared string) []record {
	for i := range records {
		var rank [8]byte
		key, _ := records[i].name(encoded)
		copy(rank[:], key[len(shared):])
		records[i].rank = binary.BigEndian.Uint64(rank[:])
	}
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
