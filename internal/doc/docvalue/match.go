package docvalue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

const (
	// comparisonsMax bounds the comparisons in bySimilarity, which skips a trait if too many new elements share it.
	// A trait that at most rivalsMin of them share is always compared.
	comparisonsMax = 1 << 18
	rivalsMin      = 8
	// bulkMin is the least number of changed elements for which byKeptFields looks for fields that changed in bulk.
	bulkMin = 3
)

// Match returns, for each new element, the index of the old one that it most likely continues, or -1. If idKey is not
// "", that member alone identifies the old elements that have it.
func Match(old, new []Item, idKey string) []int {
	a, b := identities(old, idKey), identities(new, idKey)
	m := matching{matches: make([]int, len(new)), taken: make([]bool, len(old))}

	// The diff comes first, so that equal elements keep their places. The rest may have moved.
	moved := make(map[string][]int)
	// j indexes the old elements, and i the new ones. An empty hunk at the end pairs those behind the last change.
	i, j := 0, 0
	for _, h := range append(diff.List(a, b), diff.Hunk{Start: len(a)}) {
		for ; j < h.Start; i, j = i+1, j+1 {
			m.pair(j, i)
		}
		for ; j < h.End; j++ {
			moved[a[j]] = append(moved[a[j]], j)
		}
		for ; i < h.ReplEnd; i++ {
			m.matches[i] = -1
		}
	}

	// An element that the diff has deleted in one place and inserted in another has moved.
	for i, key := range b {
		if from := moved[key]; m.matches[i] < 0 && len(from) > 0 {
			m.pair(from[0], i)
			moved[key] = from[1:]
		}
	}

	// An old element with an ID that no new one has was deleted, and must not be paired by a guess.
	for j, it := range old {
		m.taken[j] = m.taken[j] || it.id(idKey) != nil
	}

	// The remaining elements may have been edited. Guess their partners, by the strongest evidence first.
	if slices.Contains(m.matches, -1) && slices.Contains(m.taken, false) {
		m.old, m.new = traitsOf(old), traitsOf(new)
		m.byKeptFields()
		m.bySimilarity()
		m.byPlace()
	}
	return m.matches
}

// id returns the member that identifies an element, or nil. A struct's zero fields are absent.
func (it Item) id(key string) *Node {
	if key == "" {
		return nil
	}
	return it.Value.Get(key)
}

func identities(items []Item, idKey string) []string {
	list := make([]string, len(items))
	for i, it := range items {
		list[i] = fmt.Sprintf("%#v", cmp.Or(it.id(idKey), it.Value).Plain())
	}
	return list
}

// A trait is a scalar or text anywhere in an element.
type trait struct {
	field, value string
	isText       bool
}

func traitsOf(items []Item) [][]trait {
	list := make([][]trait, len(items))
	for i, it := range items {
		list[i] = it.Value.appendTraits(nil, "")
	}
	return list
}

// appendTraits appends the scalars and texts in n, each with the path of keys that leads to it, except "" and 0. Match
// compares these traits to guess which old element an edited one continues.
func (n *Node) appendTraits(list []trait, field string) []trait {
	switch n.Type() {
	case Object, Map:
		for key, v := range n.All() {
			list = v.appendTraits(list, field+"/"+key)
		}
	case Array, List, Tree:
		for _, it := range n.Elements() {
			list = it.Value.appendTraits(list, field)
		}
	default:
		v := n.Plain()
		if b, ok := v.(commit.Blob); ok {
			b.Key = commit.BlobKey{} // JSON omits it
			v = b
		}
		if _, isText := v.(string); v != "" && v != int64(0) {
			list = append(list, trait{field, encodeScalar(v), isText})
		}
	}
	return list
}

// A matching pairs the elements that have changed.
type matching struct {
	old, new [][]trait
	matches  []int  // of the new elements
	taken    []bool // of the old ones
}

func (m matching) pair(old, new int) { m.matches[new], m.taken[old] = old, true }

// rest returns the old and the new elements that have no partner yet.
func (m matching) rest() (lost, found []int) {
	for j, taken := range m.taken {
		if !taken {
			lost = append(lost, j)
		}
	}
	for i, j := range m.matches {
		if j < 0 {
			found = append(found, i)
		}
	}
	return lost, found
}

// holders returns, for each trait, the indexes in among of the elements that have it.
func holders(traits [][]trait, among []int) map[trait][]int {
	all := make(map[trait][]int)
	for _, i := range among {
		for _, t := range traits[i] {
			if list := all[t]; len(list) == 0 || list[len(list)-1] != i {
				all[t] = append(list, i)
			}
		}
	}
	return all
}

// byKeptFields handles an edit that changes some fields in most elements, such as renumbering all rows. It ignores
// those fields, and pairs the elements that the others identify uniquely.
func (m matching) byKeptFields() {
	lost, found := m.rest()
	size := min(len(lost), len(found))
	if size < bulkMin {
		return
	}

	// Count the values of each field that occur both before and after the edit.
	kept := make(map[string]int) // values, by field
	after := holders(m.new, found)
	for t, list := range holders(m.old, lost) {
		kept[t.field] += min(len(list), len(after[t]))
	}

	// Group the elements by the fields that have kept their values in more than half of them.
	group := func(traits [][]trait, among []int) map[string][]int {
		groups := make(map[string][]int)
		for _, i := range among {
			var key strings.Builder
			for _, t := range traits[i] {
				if 2*kept[t.field] > size {
					fmt.Fprintf(&key, "%q%q", t.field, t.value)
				}
			}
			groups[key.String()] = append(groups[key.String()], i)
		}
		return groups
	}

	partners := group(m.new, found)
	for key, list := range group(m.old, lost) {
		if key != "" && len(list) == 1 && len(partners[key]) == 1 {
			m.pair(list[0], partners[key][0])
		}
	}
}

// bySimilarity pairs the elements that share more than half of the old one's traits, the most similar first. A trait
// weighs less the more elements have it, and a number half as much as a string, since it more often recurs by chance.
func (m matching) bySimilarity() {
	type candidate struct {
		old, new int
		share    float64
	}
	lost, found := m.rest()
	before, after := holders(m.old, lost), holders(m.new, found)
	rivalsMax := max(rivalsMin, comparisonsMax/max(len(lost), 1))

	var candidates []candidate
	for _, j := range lost {
		whole, shared := 0.0, make(map[int]float64)
		for _, t := range m.old[j] {
			weight := 1 / float64(len(before[t]))
			if t.isText {
				weight *= 2
			}
			whole += weight
			if len(after[t]) <= rivalsMax {
				for _, i := range after[t] {
					shared[i] += weight
				}
			}
		}
		for _, i := range slices.Sorted(maps.Keys(shared)) {
			if 2*shared[i] > whole {
				candidates = append(candidates, candidate{j, i, shared[i] / whole})
			}
		}
	}

	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.share, a.share) })
	for _, c := range candidates {
		if !m.taken[c.old] && m.matches[c.new] < 0 {
			m.pair(c.old, c.new)
		}
	}
}

// byPlace pairs a remaining new element with the old one that follows its predecessor's partner, if that is free.
func (m matching) byPlace() {
	next := 0 // the old element behind the last match
	for i := range m.matches {
		if m.matches[i] < 0 && next < len(m.taken) && !m.taken[next] {
			m.pair(next, i)
		}
		if m.matches[i] >= 0 {
			next = m.matches[i] + 1
		}
	}
}
