package addrbook

import (
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// alive reports whether the server is connected, or was reached by a probe of this round.
func (e *entry) alive() bool {
	if e.State == Disconnected {
		return e.confirmed
	}
	return e.State == Connected
}

// Disconnect notes that a server's last connection has closed.
func (b *Book) Disconnect(p peer.ID, now time.Time) {
	b.update(p, func(e *entry) {
		if e.State == Connected {
			e.State, e.Seen = Disconnected, now
		}
	})
}

// Fail notes that a server could not be dialled. It keeps its entry, as the fault may be this node's.
func (b *Book) Fail(p peer.ID) { b.update(p, func(e *entry) { e.State = Unreachable }) }

// Confirm notes that a probe has reached a server. That counts until EndProbes.
func (b *Book) Confirm(p peer.ID) {
	b.update(p, func(e *entry) {
		e.confirmed = true
		if e.State == Unreachable {
			e.State = Disconnected
		}
	})
}

// Sample returns up to count random servers of a state that are not known to be alive.
func (b *Book) Sample(state State, count int) (sample []peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		if e.State == state && !e.alive() {
			sample = append(sample, e.ID)
		}
	}
	rand.Shuffle(len(sample), func(i, j int) { sample[i], sample[j] = sample[j], sample[i] })
	return sample[:min(len(sample), count)]
}

// Purge notes that many disconnected servers have turned out to be gone. Until EndProbes, Nearest returns
// only servers that are known to be alive.
func (b *Book) Purge() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.purging = true
}

// EndProbes ends a round of probes.
func (b *Book) EndProbes() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.purging = false
	for _, e := range b.entries {
		e.confirmed = false
	}
}
