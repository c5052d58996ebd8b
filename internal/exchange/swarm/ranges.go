package swarm

import (
	"math/bits"
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
)

// rangesOfSet returns a set as ranges.
func rangesOfSet(set leafset.Set) (list []frame.Range) {
	for k, word := range set {
		for word != 0 {
			first := bits.TrailingZeros64(word)
			n := bits.TrailingZeros64(^(word >> first))
			list = extend(list, k*leafset.WordSize+first, n)
			word &^= leafset.Below(first + n)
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
