package sim

import (
	"fmt"

	ds "github.com/ipfs/go-datastore"
)

// Move gives a stopped peer the next unused IP address, in group 0. Its old address falls silent.
// No other goroutine may read its address meanwhile, as a peer that bootstraps from it does.
func (p *Peer) Move() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Runs() {
		return fmt.Errorf("move %s: it runs", p)
	}
	if p.nic != nil {
		p.nic.Crash()
		p.nic = nil
	}
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	for p.net.byAddr[p.addr] != nil {
		p.addr = p.addr.Next()
	}
	p.net.byAddr[p.addr] = p
	return nil
}

// State is the datastore that the peer keeps across restarts and moves.
func (p *Peer) State() ds.Batching {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state
}
