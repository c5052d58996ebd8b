package build

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// TestHashersBatchWithoutWaiting: a lone chunk is hashed at once, and chunks that queue meanwhile
// are hashed together, each into its own leaf.
func TestHashersBatchWithoutWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		proceed := make(chan struct{})
		s := startHashers(1, 16, func(chunks [][]byte) ([]block.Block, error) {
			sizes = append(sizes, len(chunks))
			<-proceed
			return block.NewAll(chunks, block.Prefix{Codec: cid.Raw})
		})
		flight := []*hashing{s.add([]byte{0})}
		synctest.Wait()
		for i := range byte(20) {
			flight = append(flight, s.add([]byte{i + 1}))
		}
		close(proceed)
		s.stop()
		if want := []int{1, 16, 4}; !slices.Equal(sizes, want) {
			t.Errorf("batches of %v chunks, want %v", sizes, want)
		}
		for i, h := range flight {
			if !h.isDone() || h.err != nil || !slices.Equal(h.block.RawData(), []byte{byte(i)}) {
				t.Errorf("chunk %d became %x, %v", i, h.block.RawData(), h.err)
			}
		}
	})
}
