package exchange

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// stuckStream is a stream of a connection whose queue is full, so that its reset waits.
type stuckStream struct {
	network.Stream
	reset func()
}

func (s stuckStream) Reset() error {
	s.reset()
	return nil
}

// The driver asks a pool about its streams, and must not wait for one peer's connection.
func TestPoolAnswersWhileItResetsAStream(t *testing.T) {
	pool := new(Exchange).newStreamPool("peer", swarmProtocols, 1)
	resets := 0
	pool.open[new(outStream)] = stuckStream{reset: func() {
		resets++
		if !pool.mu.TryLock() {
			t.Fatal("the pool is locked during a reset")
		}
		pool.mu.Unlock()
	}}

	pool.close()
	if resets != 1 || pool.usedSince(nil, time.Time{}) {
		t.Errorf("close has reset %d streams, want 1 and none left", resets)
	}
}
