package relayservice

import (
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A circuit is idle once it has taken idleTime without forwarding busySize bytes. Keep-alives stay far below that.
const (
	idleTime = 20 * time.Second
	busySize = 8 << 10
)

// circuit is one relayed connection.
type circuit struct {
	from, to peer.ID
	reset    func() error

	// Guarded by circuits.mu.
	busy time.Time // when it opened, or last reached busySize
	size int       // bytes since then
	held int       // chunks that wait for a rate limit, which is not idleness
}

// circuits enforces the limits on open circuits. They have no time limit and peers keep their connections, so an
// idle one is evicted when a new one needs its slot. The zero value works.
type circuits struct {
	mu   sync.Mutex
	open []*circuit
}

// add admits a circuit, unless busy ones fill a limit. The caller resets those that were evicted.
func (t *circuits) add(c *circuit, now time.Time) (evicted []*circuit, admitted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// makeRoom applies a limit to the circuits of a peer, or to all for "".
	makeRoom := func(p peer.ID, limit int) bool {
		rivals := slices.DeleteFunc(slices.Clone(t.open), func(o *circuit) bool { return p != "" && o.from != p && o.to != p })
		if len(rivals) < limit {
			return true
		}
		idle := slices.DeleteFunc(rivals, func(o *circuit) bool { return o.held > 0 || now.Sub(o.busy) < idleTime })
		if len(idle) == 0 {
			return false
		}
		idlest := slices.MinFunc(idle, func(a, b *circuit) int { return a.busy.Compare(b.busy) })
		t.open, evicted = without(t.open, idlest), append(evicted, idlest)
		return true
	}
	admitted = makeRoom(c.from, CircuitsPerPeer) && makeRoom(c.to, CircuitsPerPeer) && makeRoom("", CircuitsMax)
	if admitted {
		c.busy, t.open = now, append(t.open, c)
	}
	return evicted, admitted
}

func (t *circuits) remove(c *circuit) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open = without(t.open, c)
}

// hold notes that a chunk waits for the rate limits, until forward.
func (t *circuits) hold(c *circuit) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.held++
}

func (t *circuits) forward(c *circuit, size int, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.held--
	c.size += size
	if c.size >= busySize {
		c.busy, c.size = now, 0
	}
}

func without(list []*circuit, c *circuit) []*circuit {
	return slices.DeleteFunc(list, func(o *circuit) bool { return o == c })
}
