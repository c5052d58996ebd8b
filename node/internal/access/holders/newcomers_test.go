package holders

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestNewcomersBeyondTheLimitWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNewcomers(func(peer.ID) bool { return true })
		var begun atomic.Int64
		go n.run(t.Context(), func(peer.ID) {
			begun.Add(1)
			<-time.After(time.Second)
		})
		for i := range 3 * proofsMax {
			n.add(peer.ID(fmt.Sprint(i)))
		}

		for round := int64(1); round <= 3; round++ {
			synctest.Wait()
			if got := begun.Load(); got != round*proofsMax {
				t.Errorf("round %d: %d proofs have begun, want %d", round, got, round*proofsMax)
			}
			synctest.Sleep(time.Second)
		}
	})
}
