package edit

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// A Replacement gives an element of a list another encoded value.
type Replacement struct {
	Index int
	Data  []byte
}

// ReplaceAt replaces elements of a list, by their ascending indexes in a version. An empty version means the present.
func (tx *Tx) ReplaceAt(p *Path, version []commit.ID, list []Replacement) {
	if tx.Detached() || len(list) == 0 {
		return
	}
	r := tx.Rebase(p, version)
	for i, x := range list {
		isAscending := i == 0 || list[i-1].Index < x.Index
		if x.Index < 0 || x.Index >= r.Length || !isAscending {
			tx.Fail("replace element %d (length %d) in %q: %w", x.Index, r.Length, p.Name.Key, ErrPosition)
		}
	}
	if tx.Err != nil {
		return
	}
	slices.Reverse(r.After)
	present, gone := locate(list, r.After)

	tx.Replace(p)
	for len(present) > 0 {
		present = tx.replaceNeighbours(p, present)
	}
	for _, x := range slices.Backward(gone) {
		tx.Insert(p, x.Index, 1, x.Data)
	}
}

// replaceNeighbours makes the first replacement, with those of its neighbours, and returns the rest.
func (tx *Tx) replaceNeighbours(p *Path, list []Replacement) []Replacement {
	start, n := list[0].Index, 0
	var data []byte
	for ; n < len(list) && list[n].Index == start+n; n++ {
		data = append(data, list[n].Data...)
	}

	if tx.Marker == "" {
		tx.Add(p, commit.Op{Code: commit.OpReplace, Pos: start, Count: n, Data: data})
		return list[n:]
	}

	// A migration must yield to a concurrent edit, and its corrections withdraw only insertions.
	tx.Insert(p, start+n, n, data)
	tx.Delete(p, start, n)
	return list[n:]
}

// locate translates the indexes of a version into present ones. If as many elements have taken the place of others, they
// stand for those. Any other deleted element is gone, and gets the index of its gap.
func locate(list []Replacement, runs []sequence.Run) (present, gone []Replacement) {
	was, is := 0, 0
	for len(runs) > 0 {
		// Take one unchanged run, or else all up to the next.
		changed := slices.IndexFunc(runs, func(r sequence.Run) bool { return r.Was && r.Is })
		if changed < 0 {
			changed = len(runs)
		}
		old, new := 0, 0
		for _, r := range runs[:max(changed, 1)] {
			if r.Was {
				old += r.N
			}
			if r.Is {
				new += r.N
			}
		}
		runs = runs[max(changed, 1):]

		for ; len(list) > 0 && list[0].Index < was+old; list = list[1:] {
			if old == new {
				present = append(present, Replacement{is + list[0].Index - was, list[0].Data})
			} else {
				gone = append(gone, Replacement{is, list[0].Data})
			}
		}
		was, is = was+old, is+new
	}
	return present, gone
}
