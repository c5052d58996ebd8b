package docvalue

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// A position orders siblings, by comparing digit by digit. There is always another position between two, so an item
// moves by a single write, and concurrent moves cannot duplicate it.
//
// A new position ends with a run's ID and a counter. The writer's next insertion beside it changes only the counter,
// so items that two writers add concurrently at one place form two runs and do not interleave.
type position []int64

// Tag identifies a writer in the positions that it makes. Tags should differ, but equal ones do no harm.
type Tag uint32

// TagOf returns a device's tag.
func TagOf(device commit.Author) Tag { return Tag(binary.BigEndian.Uint32(device[:])) }

// A runID names the runs of a writer's insertions or, if it is negative, of its moves. They are separate because they
// often grow towards each other, as a list's open and done items do, and one run would need a new level for each pair.
type runID int64

func (t Tag) insertions() runID { return runID(t) }
func (t Tag) moves() runID      { return -1 - runID(t) }

const (
	// stride is the gap between new digits. Ten insertions fit into it before a position needs more digits.
	stride = 1 << 10
	// runDigitsMax is the length from which positions form no runs and take wideStride. Only insertions that keep landing
	// between the latest two get there, and each then costs about a bit.
	runDigitsMax = 32
	wideStride   = 1 << 40
	digitMax     = docitem.DigitMax
)

// sortKey appends a digit that depends on the ID, so that items with the same position still have room between them.
func (p position) sortKey(id string) position {
	h := fnv.New32a()
	h.Write([]byte(id))
	return slices.Concat(p, position{int64(h.Sum32())})
}

// between returns a position whose sort keys all lie between two others. Nil stands for either end.
func between(a, b position, m runID) position {
	// Continue the writer's own run if a neighbour belongs to it. The position then gets no longer.
	if p := a.beside(m, stride); p != nil && (b == nil || p.precedes(b)) {
		return p
	}
	if p := b.beside(m, -stride); p != nil && (a == nil || a.precedes(p)) {
		return p
	}

	step := int64(stride)
	if max(len(a), len(b)) > runDigitsMax {
		step = wideStride
	}

	// Otherwise start a new run, at the first level that has a free digit between a and b. p collects the digits of the
	// levels that have none.
	var p position
	for i := 0; ; i++ {
		// Prefer a digit one step from a neighbour, which leaves room for more. If that does not fit, take the middle.
		low, high, digit := int64(-digitMax-1), int64(digitMax+1), int64(0)
		if i < len(b) {
			high, digit = b[i], b[i]-step
		}
		if i < len(a) {
			low, digit = a[i], a[i]+step
		}
		if digit <= low || digit >= high {
			digit = low + (high-low)/2
		}
		if high-low > 1 {
			return append(p, digit, int64(m), 0)
		}

		// No digit is free, so descend below a neighbour: below b if only b is of the same sort as the new run (insertions
		// or moves), and otherwise below a. Once p differs from the other neighbour, that one is no bound any more.
		if high > low && i+1 < len(b) && b.isLike(m) && !a.isLike(m) {
			p, a = append(p, high), nil // each side grows at a level of its own, where it has no bound
			continue
		}
		p = append(p, max(low, -digitMax))
		if p[i] < high {
			b = nil
		}
	}
}

// isLike reports whether a sort key and a run ID both stem from insertions, or both from moves.
func (p position) isLike(m runID) bool { return len(p) >= 4 && (p[len(p)-3] < 0) == (m < 0) }

// beside returns the neighbour of a sort key in the writer's own run, or nil.
func (p position) beside(m runID, by int64) position {
	// A sort key of a run ends with the run's ID, the counter, and the hash of the item's ID.
	n := len(p)
	if n < 4 || n > runDigitsMax || p[n-3] != int64(m) || !docitem.IsDigit(p[n-2]+by) {
		return nil
	}
	return append(slices.Clone(p[:n-2]), p[n-2]+by)
}

// precedes reports whether p comes before o, whatever is appended to either.
func (p position) precedes(o position) bool {
	n := min(len(p), len(o))
	return slices.Compare(p[:n], o[:n]) < 0
}
