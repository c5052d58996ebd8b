package exchange_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// TestBitswapFillsLinkWithSmallBlocks: several blocks share a message, and the next must be on its way meanwhile.
func TestBitswapFillsLinkWithSmallBlocks(t *testing.T) {
	const size = 8 << 20
	for _, blockSize := range []int{16 << 10, 64 << 10} {
		inWorld(t, 50*time.Millisecond, func(w *world) {
			seed, g := guard(w, exchange.Options{}), guard(w, exchange.Options{})
			connect(w.t, g, seed)
			seed.permit(g, true)
			g.permit(seed, true)
			root := file(w.t, seed.store, 1, size, blockSize)
			began := time.Now()
			must.Succeed(w.t, g.download(w.ctx, root))
			took, link := time.Since(began), linkTime(size, 10*mbit)
			w.t.Logf("blocks of %d bytes: %.2f times the link's time", blockSize, float64(took)/float64(link))
			if took > link*115/100 {
				w.t.Errorf("took %v, the link needs %v", took, link)
			}
		})
	}
}
