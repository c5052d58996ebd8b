package disk_test

import (
	"bytes"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
)

// copies tells how many of the blocks are copied, which must be as they were put.
func copies(t testing.TB, s *disk.Store, bs ...block.Block) (n int) {
	t.Helper()
	all := []byte("before")
	want := bytes.Clone(all)
	for _, b := range bs {
		var ok bool
		if all, ok = s.Copy(all, b.Cid()); ok {
			want = append(want, b.RawData()...)
			n++
		}
	}
	if !bytes.Equal(all, want) {
		t.Errorf("%d blocks are copied, and other bytes than theirs", n)
	}
	return n
}

// TestCopy: blocks can be copied wherever they were moved to, and however the index came by them.
func TestCopy(t *testing.T) {
	dir := t.TempDir()
	o := disk.Options{SegmentSizeMax: 30_000, CacheSizeMax: -1}
	s := open(t, dir, o)
	bs := storetest.NewBlocks(t, 100, 1000)
	put(t, s, bs...)
	if n := copies(t, s, bs...); n != len(bs) {
		t.Errorf("%d of %d blocks are copied", n, len(bs))
	}
	var dead, alive []block.Block
	for i, b := range bs {
		if i%3 == 0 {
			alive = append(alive, b)
		} else {
			dead = append(dead, b)
		}
	}
	deleteAll(t, s, dead...)
	if res, err := s.Compact(t.Context()); err != nil || res.Copied == 0 {
		t.Fatalf("Compact: %+v, %v", res, err)
	}
	if n, gone := copies(t, s, alive...), copies(t, s, dead...); n != len(alive) || gone != 0 {
		t.Errorf("after a compaction %d of %d blocks are copied, and %d that are deleted", n, len(alive), gone)
	}
	mustClose(t, s)
	if n := copies(t, s, alive...); n != 0 {
		t.Errorf("%d blocks are copied out of a closed store", n)
	}
	if _, err := disk.RebuildIndex(t.Context(), dir, o); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir, o)
	if n := copies(t, s, alive...); n != len(alive) {
		t.Errorf("with a new index %d of %d blocks are copied", n, len(alive))
	}
	inline := cid.NewCidV1(cid.Raw, multihash.Multihash("\x00\x01x"))
	for _, c := range []cid.Cid{cid.Undef, inline} {
		if _, ok := s.Copy(nil, c); ok {
			t.Errorf("%q is copied", c)
		}
	}
}

// TestCopyCorrupt: what has decayed is not copied, and Get finds out.
func TestCopyCorrupt(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, disk.Options{CacheSizeMax: -1})
	bs := storetest.NewBlocks(t, 10, 1000)
	put(t, s, bs...)
	flip(t, segmentFiles(t, dir)[0], 8*5000)
	if n := copies(t, s, bs...); n != len(bs)-1 {
		t.Errorf("%d of %d blocks are copied, one is corrupt", n, len(bs))
	}
	lost := 0
	for _, b := range bs {
		if !has(t, s, b) {
			lost++
		}
	}
	if lost != 1 || s.Stats().CorruptBlocks != 1 {
		t.Errorf("%d blocks are lost, stats %+v", lost, s.Stats())
	}
}

// TestCopyWithoutSum: an index of old has no checksums, and its blocks are there all the same.
func TestCopyWithoutSum(t *testing.T) {
	s := open(t, t.TempDir(), disk.Options{CacheSizeMax: -1})
	bs := storetest.NewBlocks(t, 10, 1000)
	put(t, s, bs...)
	if err := s.ForgetSum(bs[3].Cid()); err != nil {
		t.Fatal(err)
	}
	if n := copies(t, s, bs...); n != len(bs)-1 {
		t.Errorf("%d of %d blocks are copied, one has no checksum", n, len(bs))
	}
	mustHave(t, s, bs...)
}

func TestPutReplacesDecayedCopy(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, disk.Options{CacheSizeMax: -1})
	bs := storetest.NewBlocks(t, 10, 1000)
	put(t, s, bs...)
	flip(t, segmentFiles(t, dir)[0], 8*5000)
	put(t, s, bs...)
	mustHave(t, s, bs...)
	if n := s.Stats().CorruptBlocks; n != 1 {
		t.Errorf("%d blocks count as corrupt, want 1", n)
	}
}
