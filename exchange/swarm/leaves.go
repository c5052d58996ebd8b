package swarm

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/p2pnode/p2pnode/exchange/frame"
)

// leaves is a set of leaves by number.
type leaves []uint64

func newLeaves(n int) leaves { return make(leaves, (n+63)/64) }

func (l leaves) has(i int) bool { return l[i/64]&(1<<(i%64)) != 0 }
func (l leaves) add(i int)      { l[i/64] |= 1 << (i % 64) }
func (l leaves) remove(i int)   { l[i/64] &^= 1 << (i % 64) }

func (l leaves) count() (n int) {
	for _, w := range l {
		n += bits.OnesCount64(w)
	}
	return n
}

// lacks reports whether o has a leaf that l does not.
func (l leaves) lacks(o leaves) bool {
	for i, w := range o {
		if w&^l[i] != 0 {
			return true
		}
	}
	return false
}

// ranges returns the set as ranges.
func (l leaves) ranges() (list []frame.Range) {
	for w, word := range l {
		for i := range inWord(w, word) {
			list = extend(list, i)
		}
	}
	return list
}

// rangesOf sorts the numbers and returns them as ranges.
func rangesOf(numbers []int) (list []frame.Range) {
	slices.Sort(numbers)
	for _, i := range numbers {
		list = extend(list, i)
	}
	return list
}

// extend adds a leaf that lies beyond all ranges.
func extend(list []frame.Range, i int) []frame.Range {
	if k := len(list) - 1; k >= 0 && list[k].First+list[k].Count == i {
		list[k].Count++
		return list
	}
	return append(list, frame.Range{First: i, Count: 1})
}

func (l leaves) addAll(o leaves) {
	for k, w := range o {
		l[k] |= w
	}
}

// inWord yields the leaves whose bits are set in word number w of a set.
func inWord(w int, word uint64) iter.Seq[int] {
	return func(yield func(int) bool) {
		for rest := word; rest != 0; rest &= rest - 1 {
			if !yield(w*64 + bits.TrailingZeros64(rest)) {
				return
			}
		}
	}
}
