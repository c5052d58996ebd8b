package docvalue

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// A position orders siblings, by comparing digit by digit. There is always another position between two, so an item
// moves by a single write, and concurrent moves cannot duplicate it.
//
// A new position ends with the writer's tag and a counter. The writer's next insertion beside it changes only the
// counter, so items that two writers add concurrently at one place form two runs and do not interleave.
type position []int64

// Tag identifies a writer in the positions that it makes. Tags should differ, but equal ones do no harm.
type Tag uint32

// TagOf returns a device's tag.
func TagOf(device commit.Author) Tag { return Tag(binary.BigEndian.Uint32(device[:])) }

const (
	// stride is the gap between new digits. Ten insertions fit into it before a position needs more digits.
	stride = 1 << 10
	// digitMax bounds the digits in both directions, so that no difference overflows.
	digitMax = 1 << 60
)

// sortKey appends a digit that depends on the ID, so that items with the same position still have room between them.
func (p position) sortKey(id string) position {
	h := fnv.New32a()
	h.Write([]byte(id))
	return append(slices.Clip(p), int64(h.Sum32()))
}

// between returns a position whose sort keys all lie between two others. Nil stands for either end.
func between(a, b position, tag Tag) position {
	if p := a.beside(tag, stride); p != nil && (b == nil || p.precedes(b)) {
		return p
	}
	if p := b.beside(tag, -stride); p != nil && (a == nil || a.precedes(p)) {
		return p
	}
	var p position
	for i := 0; ; i++ {
		low, high, digit := int64(-digitMax-1), int64(digitMax+1), int64(0)
		if i < len(b) {
			high, digit = b[i], b[i]-stride
		}
		if i < len(a) {
			low, digit = a[i], a[i]+stride
		}
		if digit <= low || digit >= high {
			digit = low + (high-low)/2
		}
		if high-low > 1 {
			return append(p, digit, int64(tag), 0)
		}
		if p = append(p, max(low, -digitMax)); p[i] < high {
			b = nil
		}
	}
}

// beside returns the neighbour of a sort key in the writer's own run, or nil.
func (p position) beside(tag Tag, by int64) position {
	n := len(p)
	if n < 4 || p[n-3] != int64(tag) || !isDigit(p[n-2]+by) {
		return nil
	}
	return append(slices.Clone(p[:n-2]), p[n-2]+by)
}

// precedes reports whether p comes before o, whatever is appended to either.
func (p position) precedes(o position) bool {
	n := min(len(p), len(o))
	return slices.Compare(p[:n], o[:n]) < 0
}

func isDigit(d int64) bool { return -digitMax <= d && d <= digitMax }

// A move is the value of an item's "at" register. All numbers are varints, the digits signed:
//
//	clock; then the place, and for a move in a tree the previous place
//	place: length, parent's ID; count, digits
type move struct {
	clock    uint64 // above those that the writer had seen in the tree
	to, from place
}

func (m move) encode(withFrom bool) []byte {
	b := m.to.append(binary.AppendUvarint(nil, m.clock))
	if withFrom {
		b = m.from.append(b)
	}
	return b
}

func (p place) append(b []byte) []byte {
	digits := p.key[:len(p.key)-1]
	b = append(binary.AppendUvarint(b, uint64(len(p.parent))), p.parent...)
	b = binary.AppendUvarint(b, uint64(len(digits)))
	for _, d := range digits {
		b = binary.AppendVarint(b, d)
	}
	return b
}

// parseMove never fails: a missing or malformed place is at the top level. Without a previous place, the item falls
// back to the top level with the same position.
func parseMove(id string, b []byte) (m move) {
	clock, n := binary.Uvarint(b)
	to, rest, ok := parsePlace(id, b[max(n, 0):])
	if n <= 0 || !ok {
		top := place{key: position(nil).sortKey(id), id: id}
		return move{to: top, from: top}
	}
	from, _, ok := parsePlace(id, rest)
	if !ok {
		from = place{key: to.key, id: id}
	}
	return move{min(clock, digitMax), to, from}
}

func parsePlace(id string, b []byte) (p place, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return p, nil, false
	}
	parent, b := string(b[n:n+int(size)]), b[n+int(size):]
	count, n := binary.Uvarint(b)
	if n <= 0 || count > uint64(len(b)-n) {
		return p, nil, false
	}
	digits, b := make(position, count), b[n:]
	for i := range digits {
		if digits[i], n = binary.Varint(b); n <= 0 || !isDigit(digits[i]) {
			return p, nil, false
		}
		b = b[n:]
	}
	return place{parent, digits.sortKey(id), id}, b, true
}
