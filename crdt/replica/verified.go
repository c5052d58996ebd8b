package replica

import (
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// verifiedMax is how many heads a document remembers as verified.
const verifiedMax = 4 * wire.HeadsMax

// verified holds the latest announced heads of one document whose signatures are valid. Every member that catches up
// announces the same ones.
type verified struct {
	mu    sync.Mutex
	heads []wire.Head // oldest first
}

// check reports whether a head's signature is valid.
func (v *verified) check(doc commit.ID, h wire.Head) bool {
	v.mu.Lock()
	known := slices.Contains(v.heads, h)
	v.mu.Unlock()
	if known || !commit.Verify(h.Author, doc, h.ID, &h.Signature) {
		return known
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.heads) == verifiedMax {
		v.heads = slices.Delete(v.heads, 0, 1)
	}
	v.heads = append(v.heads, h)
	return true
}
