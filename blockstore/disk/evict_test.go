package disk_test

import (
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// TestOldest evicts blocks one by one. A read counts however many evictions ago it was, but not
// for more than a later write.
func TestOldest(t *testing.T) {
	s := open(t, t.TempDir(), disk.Options{SegmentSizeMax: 1}) // a segment for each block
	bs := randomBlocks(t, 6, 1000)
	if err := s.Put(t.Context(), bs[:4]...); err != nil {
		t.Fatal(err)
	}
	mustHave(t, s, bs[0], bs[2])
	if err := s.Put(t.Context(), bs[4:]...); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{1, 3, 0, 2, 4, 5} {
		var got []cid.Cid
		for c, err := range s.Oldest(t.Context(), 1, func(cid.Cid) bool { return true }) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, c)
		}
		if len(got) != 1 || !got[0].Equals(bs[want].Cid()) {
			t.Fatalf("the oldest are %v, want block %d alone", got, want)
		}
		deleteAll(t, s, bs[want])
	}
}
