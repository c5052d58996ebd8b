package trail

import (
	"maps"
	"slices"
)

// LinkCopies sets the Copies of the runs that an undo has restored. undoneBy holds the undo of each undone node.
//
// An undo copies the elements that only its targets have deleted, in their order. If it has inserted another number of
// elements, as after overlapping undos, they stay unlinked, and their cursors stay at the end of the copy.
func LinkCopies(runs []Run, undoneBy map[int]int) {
	originals := make(map[int][]int) // runs, by undo
	for i, r := range runs {
		if undo, ok := r.restorer(undoneBy); ok {
			originals[undo] = append(originals[undo], i)
		}
	}
	copies := make(map[int][]int)
	for i, r := range runs {
		if undo := r.Insert.By; originals[undo] != nil {
			copies[undo] = append(copies[undo], i)
		}
	}

	// Pair each undo's insertions with the restored elements, in order.
	starts := startsOf(runs)
	for _, undo := range slices.Backward(slices.Sorted(maps.Keys(copies))) { // a later undo may have restored a copy
		var positions []int
		for _, i := range copies[undo] {
			for element := range runs[i].N {
				positions = append(positions, runs[i].follow(starts[i], element))
			}
		}

		restored := 0
		for _, i := range originals[undo] {
			restored += runs[i].N
		}
		if restored != len(positions) {
			continue
		}
		for _, i := range originals[undo] {
			runs[i].Copies = positions[:runs[i].N]
			positions = positions[runs[i].N:]
		}
	}
}

// restorer returns the undo after which the elements' insertion is in effect, and none of their deletions.
func (r *Run) restorer(undoneBy map[int]int) (undo int, ok bool) {
	if r.Survives() {
		return None, false
	}
	undo = None
	for _, e := range r.Deletes {
		by, undone := undoneBy[e.By]
		if !undone {
			return None, false
		}
		undo = max(undo, by)
	}
	by, undone := undoneBy[r.Insert.By]
	undoneTogether := undone && by == undo
	return undo, undo != None && !undoneTogether
}
