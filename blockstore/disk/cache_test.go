package disk_test

import (
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
)

func TestChunkIsCachedFromItsSecondRead(t *testing.T) {
	s, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	b, _ := block.New(make([]byte, 1<<20), block.Prefix{Codec: cid.Raw})
	if err := s.Put(t.Context(), b); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int64{0, 1 << 20, 1 << 20} {
		if got, err := s.Get(t.Context(), b.Cid()); err != nil || got.Size() != b.Size() || s.Stats().CacheBytes != want {
			t.Errorf("read %d: %v; %d bytes are cached, want %d", i, err, s.Stats().CacheBytes, want)
		}
	}
}
