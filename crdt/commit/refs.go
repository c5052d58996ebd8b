package commit

// RefsEvery is the interval, in generations, between commits that have refs.
const RefsEvery = 8

// Refs returns the distances back along the longest chain to the commits that a commit of
// generation gen must link besides its parents: 8, 16, 32… while they divide gen. These skip
// links let n commits be fetched in O(log n) round trips, for one ref per four commits. The
// longest chain follows the parent with the greatest generation, then the least ID.
func Refs(gen uint64) []uint64 {
	var back []uint64
	for d := uint64(RefsEvery); d < gen && gen%d == 0; d *= 2 {
		back = append(back, d)
	}
	return back
}
