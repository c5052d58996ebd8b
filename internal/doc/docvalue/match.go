package docvalue

import (
	"fmt"
	"reflect"

	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// pairsMax bounds the comparisons between changed elements. Beyond it, they are matched by their place alone.
const pairsMax = 10_000

// Match returns, for each new element, the index of the old one that it most likely continues, or -1. If idKey is not
// "", that member alone identifies an element.
func Match(old, new []Item, idKey string) []int {
	a, b := identities(old, idKey), identities(new, idKey)
	matches, taken := make([]int, len(new)), make([]bool, len(old))
	// The diff comes first, so that equal elements keep their places. The rest may have moved.
	moved := make(map[string][]int)
	i, j := 0, 0
	for _, h := range append(diff.List(a, b), diff.Hunk{Start: len(a)}) {
		for ; j < h.Start; i, j = i+1, j+1 {
			matches[i], taken[j] = j, true
		}
		for ; j < h.End; j++ {
			moved[a[j]] = append(moved[a[j]], j)
		}
		for ; i < h.ReplEnd; i++ {
			matches[i] = -1
		}
	}
	for i, key := range b {
		if from := moved[key]; matches[i] < 0 && len(from) > 0 {
			matches[i], taken[from[0]], moved[key] = from[0], true, from[1:]
		}
	}
	if idKey == "" {
		matchChanged(old, new, matches, taken)
	}
	return matches
}

func identities(items []Item, idKey string) []string {
	list := make([]string, len(items))
	for i, it := range items {
		if idKey != "" {
			it.Value = it.Value.Get(idKey)
		}
		list[i] = fmt.Sprintf("%#v", it.Value.Plain())
	}
	return list
}

// matchChanged pairs the remaining elements: those that share most members, and then those that are in the same place.
func matchChanged(old, new []Item, matches []int, taken []bool) {
	var lost, found []int
	for j := range old {
		if !taken[j] {
			lost = append(lost, j)
		}
	}
	for i, j := range matches {
		if j < 0 {
			found = append(found, i)
		}
	}
	if int64(len(lost))*int64(len(found)) <= pairsMax {
		for _, j := range lost {
			best, score := -1, 0.5
			for _, i := range found {
				if s := similarity(old[j].Value, new[i].Value); matches[i] < 0 && s > score {
					best, score = i, s
				}
			}
			if best >= 0 {
				matches[best], taken[j] = j, true
			}
		}
	}
	next := 0 // the old element behind the last match
	for i := range matches {
		if matches[i] < 0 && next < len(old) && !taken[next] {
			matches[i], taken[next] = next, true
		}
		if matches[i] >= 0 {
			next = matches[i] + 1
		}
	}
}

// similarity returns the share of an old element's members that a new one has too.
func similarity(old, new *Node) float64 {
	same, all := 0, 0
	for key, v := range old.All() {
		if all++; reflect.DeepEqual(v.Plain(), new.Get(key).Plain()) {
			same++
		}
	}
	return float64(same) / float64(max(all, 1))
}
