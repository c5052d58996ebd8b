package swarm

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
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

// overlaps reports whether l and o have a leaf in common.
func (l leaves) overlaps(o leaves) bool {
	for i, w := range l {
		if w&o[i] != 0 {
			return true
		}
	}
	return false
}

// ranges returns the set as ranges.
func (l leaves) ranges() (list []frame.Range) {
	for w, word := range l {
		for word != 0 {
			first := bits.TrailingZeros64(word)
			n := bits.TrailingZeros64(^(word >> first))
			list = extend(list, w*64+first, n)
			word &^= below(first + n)
		}
	}
	return list
}

// rangesOf returns the numbers as ranges, each once. It overwrites its argument.
func rangesOf(numbers []int) (list []frame.Range) {
	slices.Sort(numbers)
	for _, i := range slices.Compact(numbers) {
		list = extend(list, i, 1)
	}
	return list
}

// extend adds n leaves from i on, which lie beyond all ranges.
func extend(list []frame.Range, i, n int) []frame.Range {
	if k := len(list) - 1; k >= 0 && list[k].First+list[k].Count == i {
		list[k].Count += n
		return list
	}
	return append(list, frame.Range{First: i, Count: n})
}

func (l leaves) addAll(o leaves) {
	for k, w := range o {
		l[k] |= w
	}
}

// below returns a word whose bits below n are set. n may be any number.
func below(n int) uint64 { return 1<<max(n, 0) - 1 }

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
