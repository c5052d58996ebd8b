package holders

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/access/followers"
)

// earlierBlocksMin is the least room for the blocks of earlier versions, which slow followers are still fetching.
const earlierBlocksMin = 4096

// ticketDAG holds the known blocks of a ticket's DAG. All tickets of one share point to the same ticketDAG.
type ticketDAG struct {
	walking sync.Mutex // guards the following two fields
	root    cid.Cid    // of the last walk
	size    int        // blocks found by the last walk that began without any

	whole  atomic.Bool             // every node was stored when it was walked last
	blocks atomic.Pointer[dag.Set] // found by that walk

	consulted atomic.Pointer[consultation]      // the last one, of a received ticket
	heard     atomic.Pointer[time.Time]         // when the issuer of a received live ticket last gave its head
	applied   atomic.Pointer[followers.Receipt] // see Holders.Applied

	issuerPaused atomic.Bool // the issuer's last answer was that the ticket is paused
}

// walkDAG lists the stored blocks of a ticket's DAG, unless an earlier walk found it complete. It reads no leaf,
// because a proof waits for it.
//
// The walk of a new version adds to the set of the earlier versions. Once that set has doubled, it starts afresh.
func (h *Holders) walkDAG(ctx context.Context, t *heldTicket) {
	t.dag.walking.Lock()
	defer t.dag.walking.Unlock()
	h.mu.RLock()
	now := cmp.Or(h.ring.byScope[t.scope], t)
	h.mu.RUnlock()
	root, reached, whole := now.content(), new(dag.Set), true
	if known := t.dag.blocks.Load(); t.dag.whole.Load() && t.dag.root == root {
		return
	} else if t.dag.whole.Load() && known.Len() <= 2*t.dag.size+earlierBlocksMin {
		reached = known.Clone()
	}
	anew := reached.Len() == 0
	walker := dag.Walker{Blocks: h.o.Store, IsLeaf: h.o.IsLeaf, Seen: reached}
	var found []dag.Key
	visit := func(n *dag.Node) error {
		if n.State != dag.Inline {
			found = append(found, dag.KeyOf(n.Cid))
		}
		whole = whole && (n.Err == nil || n.State == dag.InPlace)
		return nil
	}
	err := walker.Walk(ctx, root, visit)
	if anew && now.previous.Defined() {
		err = cmp.Or(err, walker.Walk(ctx, now.previous, visit))
	}
	t.dag.root = root
	if anew {
		t.dag.size = reached.Len()
	}
	h.publishWalk(t, reached, found, anew)
	t.dag.whole.Store(whole && err == nil) // or the next walk finds the rest
}

// publishWalk makes reached the known blocks of a ticket's DAG. found are its new ones, or all after a walk from scratch.
func (h *Holders) publishWalk(t *heldTicket, reached *dag.Set, found []dag.Key, anew bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t.issued && h.ring.byDAG[t.dag] != nil {
		if anew {
			h.sharing.remove(t.dag)
		}
		h.sharing.add(t.dag, found)
	}
	t.dag.blocks.Store(reached)
}

// has reports whether the walks so far have found a block in the DAG.
func (d *ticketDAG) has(c cid.Cid) bool {
	reached := d.blocks.Load()
	return reached != nil && reached.Has(c)
}

// A shareIndex finds the shares of this node that reach a block, among those whose DAGs were walked. The zero
// shareIndex is empty.
type shareIndex struct {
	first map[dag.Key]*ticketDAG
	more  map[dag.Key][]*ticketDAG // few blocks are in several shares, and a slice for each would double the memory
}

func (x *shareIndex) add(d *ticketDAG, blocks []dag.Key) {
	if x.first == nil {
		x.first, x.more = make(map[dag.Key]*ticketDAG), make(map[dag.Key][]*ticketDAG)
	}
	for _, key := range blocks {
		if first := x.first[key]; first == nil {
			x.first[key] = d
		} else if first != d && !slices.Contains(x.more[key], d) {
			x.more[key] = append(x.more[key], d)
		}
	}
}

// remove takes out the blocks that the last walk of a DAG has found.
func (x *shareIndex) remove(d *ticketDAG) {
	known := d.blocks.Load()
	if known == nil {
		return
	}
	for key := range known.Keys() {
		others := slices.DeleteFunc(x.more[key], func(other *ticketDAG) bool { return other == d })
		if x.first[key] == d && len(others) == 0 {
			delete(x.first, key)
		} else if x.first[key] == d {
			x.first[key], others = others[0], others[1:]
		}

		if len(others) == 0 {
			delete(x.more, key)
		} else {
			x.more[key] = others
		}
	}
}

// reaching yields the DAGs that have a block, the last walked first.
func (x *shareIndex) reaching(c cid.Cid) iter.Seq[*ticketDAG] {
	return func(yield func(*ticketDAG) bool) {
		key := dag.KeyOf(c)
		for _, d := range slices.Backward(x.more[key]) {
			if !yield(d) {
				return
			}
		}
		if d := x.first[key]; d != nil {
			yield(d)
		}
	}
}
