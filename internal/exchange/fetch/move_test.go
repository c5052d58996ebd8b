package fetch_test

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// A mute peer is asked first, and the one that announces the block is doubtful. A request that returned to the mute peer
// after each move would start its deadline anew, for ever.
func TestAMovedRequestDoesNotReturnToItsSource(t *testing.T) {
	for name, manner := range map[string]exchangetest.Manner{"sends it": exchangetest.Honest, "boasts": exchangetest.Boaster} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			b := w.Block(100 << 10)
			mute, doubtful := w.seed(), w.seed()
			mute.Manner, doubtful.Manner = exchangetest.Mute, manner
			doubtful.Keep(b)
			e := w.reader.Describe(doubtful)
			e.Score = -1
			w.reader.Step(e)

			w.reader.Step(fetch.Want{Session: 1, Cids: []cid.Cid{b.Cid()}})
			if manner == exchangetest.Honest {
				w.await(2*time.Second, b.Cid())
			} else if !w.Run(90*time.Second, func() bool { return w.Tally.Failed > 0 }) {
				t.Error("the want is not given up")
			}
		})
	}
}
