package exchange

import (
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange/swap"
)

// kinds holds the CID prefixes of recent wants. A block with any other prefix is not even hashed.
// All peers share the set, because one may reconnect and answer an earlier want.
type kinds struct {
	mu    sync.Mutex
	until map[cid.Prefix]time.Time // for how long they are worth hashing
}

func newKinds() kinds { return kinds{until: make(map[cid.Prefix]time.Time)} }

// has reports whether blocks of this kind were asked for.
func (k *kinds) has(p cid.Prefix) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return time.Now().Before(k.until[p])
}

// ask notes what a peer is asked for.
func (k *kinds) ask(entries []swap.Entry) {
	until := time.Now().Add(expectTime)
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range entries {
		if p := entries[i].Cid.Prefix(); !entries[i].Cancel {
			if _, known := k.until[p]; !known && len(k.until) >= prefixesMax {
				clear(k.until)
			}
			k.until[p] = until
		}
	}
}
