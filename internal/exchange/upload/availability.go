package upload

import "math"

// Replies that overlap keep the uplink full, but each arrives later. That pays for a DAG of more than bulkLeaves leaves.
const bulkLeaves = 16

// Stock records, by leaf number, which leaves of one DAG are here and how far they have spread. The blocks that are
// wanted by CID make up one more stock.
type Stock struct {
	leaves []supply
	unsent int // leaves that exist only here
}

type supply struct {
	size    int32  // bytes; 0 if the leaf is not here
	missing int32  // bytes at its beginning that are not here yet
	spread  int32  // bytes at its end that peers have in slices
	sent    int32  // bytes at its end that we have sent in slices
	holders uint16 // peers that have it
	copies  uint16 // times it was sent
}

func (l supply) isUnsent() bool {
	return l.size-l.missing > l.spread && l.holders == 0 && l.copies == 0
}

// Leaf is a block's place in a stock.
type Leaf struct {
	Stock  *Stock
	Number int
}

func (l Leaf) supply() supply { return l.Stock.leaves[l.Number] }

// NewStock returns an empty stock for a DAG of n leaves.
func NewStock(n int) Stock { return Stock{leaves: make([]supply, n)} }

// Size returns the size of a leaf in bytes, or 0 if it is not here.
func (s *Stock) Size(leaf int) int { return int(s.leaves[leaf].size) }

// Holders returns how many peers have a leaf.
func (s *Stock) Holders(leaf int) int { return int(s.leaves[leaf].holders) }

// Put records a leaf that is here. An empty one counts as a byte, since it too needs a turn.
func (s *Stock) Put(leaf, size int) { s.PutTail(leaf, max(size, 1), max(size, 1)) }

// PutTail records that the last tail bytes of a leaf are here.
func (s *Stock) PutTail(leaf, size, tail int) {
	s.update(leaf, func(l *supply) { l.size, l.missing = int32(size), int32(size-tail) })
}

// Spread records that a peer has the last tail bytes of a leaf, or soon will.
func (s *Stock) Spread(leaf, tail int) {
	s.update(leaf, func(l *supply) { l.spread = max(l.spread, int32(tail)) })
}

// IsBegun reports whether a peer has slices of a leaf.
func (s *Stock) IsBegun(leaf int) bool { return s.leaves[leaf].spread > 0 }

func (s *Stock) addSlice(leaf, tail int) { s.leaves[leaf].sent = max(s.leaves[leaf].sent, int32(tail)) }

func (s *Stock) forgetSlices(leaf int) { s.update(leaf, func(l *supply) { l.spread, l.sent = 0, 0 }) }

// Reuse gives a number to another block, which has not spread at all. The number after the last
// grows the stock.
func (s *Stock) Reuse(leaf, size int) {
	if leaf == len(s.leaves) {
		s.leaves = append(s.leaves, supply{})
	}
	s.update(leaf, func(l *supply) { *l = supply{size: int32(max(size, 1))} })
}

// AddHolder records that one more peer has a leaf.
func (s *Stock) AddHolder(leaf int) { s.update(leaf, func(l *supply) { l.holders++ }) }

// RemoveHolder undoes AddHolder.
func (s *Stock) RemoveHolder(leaf int) { s.update(leaf, func(l *supply) { l.holders-- }) }

func (s *Stock) addCopy(leaf int) {
	s.update(leaf, func(l *supply) { l.copies = min(l.copies, math.MaxUint16-1) + 1 })
}

func (s *Stock) removeCopy(leaf int) {
	s.update(leaf, func(l *supply) { l.copies = max(l.copies, 1) - 1 })
}

func (s *Stock) update(leaf int, change func(*supply)) {
	l := &s.leaves[leaf]
	if l.isUnsent() {
		s.unsent--
	}
	change(l)
	if l.isUnsent() {
		s.unsent++
	}
}

// IsSmall reports whether the whole DAG is here and small enough to skip the queue.
func (s *Stock) IsSmall() bool {
	size := 0
	for _, l := range s.leaves {
		size += int(l.size)
		if l.size == 0 || l.missing > 0 || size > smallSize {
			return false
		}
	}
	return true
}
