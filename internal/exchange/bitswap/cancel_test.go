package bitswap_test

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestEveryWantIsCancelled: once its sessions have ended, no connected peer keeps a want of the
// machine, however late the answers were and whichever messages failed.
func TestEveryWantIsCancelled(t *testing.T) {
	for seed := range testbed.Size[uint64](400, 4000) {
		s := newSim(t, seed)
		c := &wantlists{chaos: newChaos(s, seed%5 > 0, 1+s.Rand.IntN(4)), kept: make(map[peer.ID]map[cid.Cid]bool)}
		c.cids, c.n.Do, c.filter = s.blocks(8, 2000, c.n), c.do, c.admit
		for range 60 {
			c.After(time.Duration(c.Rand.Int64N(int64(5*time.Second)<<(seed%3))), c.disturb)
		}
		c.Run(time.Minute, nil)
		for id := range uint64(chaosSessions) {
			c.step(fetch.Close{Session: id})
		}
		c.Run(time.Minute, nil)
		for p, kept := range c.kept {
			if len(kept) > 0 {
				t.Errorf("seed %d: peer %s keeps %d wants", seed, string(p), len(kept))
			}
		}
	}
}

// wantlists is a chaos whose peers have every second block, and keep the wants for the others.
type wantlists struct {
	*chaos
	kept map[peer.ID]map[cid.Cid]bool
}

func (c *wantlists) admit(e any) bool {
	if e, ok := e.(engine.Peer); ok && !e.Bitswap {
		delete(c.kept, e.ID)
	}
	_, isAsk := e.(bitswap.Ask) // the driver ends those
	return !isAsk
}

func (c *wantlists) do(a any) {
	switch a := a.(type) {
	case bitswap.Send:
		failed := c.oneIn(10)
		c.later(bitswap.Sent{Peer: a.Peer, Failed: failed})
		if !failed {
			c.take(a)
		}
	case machine.Ban:
		delete(c.kept, a.Peer)
	default:
		c.chaos.do(a)
	}
}

func (c *wantlists) take(a bitswap.Send) {
	if a.Full || c.kept[a.Peer] == nil {
		c.kept[a.Peer] = make(map[cid.Cid]bool)
	}
	for _, e := range a.Entries {
		switch hash := e.Cid.Hash(); {
		case e.Cancel:
			delete(c.kept[a.Peer], e.Cid)
		case (hash[len(hash)-1]^a.Peer[0])%2 == 0:
			c.kept[a.Peer][e.Cid] = true
			c.later(bitswap.Received{Peer: a.Peer, DontHaves: []cid.Cid{e.Cid}})
		case e.Have:
			c.later(bitswap.Received{Peer: a.Peer, Haves: []cid.Cid{e.Cid}})
		default:
			c.later(bitswap.Received{Peer: a.Peer, Blocks: []block.Block{c.n.Store[e.Cid]}})
		}
	}
}
