package crdt

import (
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// proven are the waiting commits that can be applied, parents before children: those that are
// signed, if all that they follow is here, and what they follow. A commit that is vouched for
// by one that cannot be applied yet waits with it: nobody could commit after it, as nobody
// has its signature.
func (d *Doc) proven(r *Report) []*waiter {
	var list []*waiter
	complete := d.waiting.proven()
	d.verifyEdges(complete)
	needed := make(map[*waiter]bool)
	for _, w := range slices.Backward(complete) {
		if !needed[w] && w.signature == nil {
			continue
		}
		list = append(list, w)
		for i, p := range w.commit.Parents {
			parent, ok := d.waiting.commits[p.ID]
			if !ok {
				continue // it is applied
			}
			if err := d.vouches(w, i, parent.origin()); err != nil {
				d.reject(w, err, r)
				break
			}
			if parent.signature == nil {
				parent.signature = p.Signature
			}
			needed[parent] = true
		}
	}
	slices.Reverse(list)
	return list
}

// verifyFew is up to how many signatures are not worth the trouble of verifying them at once.
const verifyFew = 16

// verifyEdges looks at the signatures that proven will ask for, on all processors: of what many have
// written in turns they are most of the work.
func (d *Doc) verifyEdges(complete []*waiter) {
	type edge struct {
		w  *waiter
		i  int // parent
		by commit.Author
		ok bool
	}
	var edges []edge
	needed, listed := make(map[*waiter]bool), make(map[*waiter]bool)
	for _, w := range slices.Backward(complete) {
		if !needed[w] && w.signature == nil {
			continue
		}
		for i, p := range w.commit.Parents {
			if parent, ok := d.waiting.commits[p.ID]; ok {
				needed[parent] = true
				// Further edges to the same parent carry the same signature, as a rule.
				if o := parent.origin(); o.mustSign(w.commit) && !w.vouches(i) && !listed[parent] && o.signature == nil {
					edges, listed[parent] = append(edges, edge{w, i, o.author, false}), true
				}
			}
		}
	}
	if len(edges) <= verifyFew {
		return
	}
	var tasks sync.WaitGroup
	for part := range slices.Chunk(edges, (len(edges)-1)/runtime.GOMAXPROCS(0)+1) {
		tasks.Go(func() {
			for k := range part {
				e := &part[k]
				p := e.w.commit.Parents[e.i]
				e.ok = commit.Verify(e.by, d.id, p.ID, p.Signature)
			}
		})
	}
	tasks.Wait()
	for _, e := range edges {
		if e.ok {
			e.w.vouch(e.i)
		}
	}
}

// origin is what a commit's children must know of it to vouch for it.
type origin struct {
	author    commit.Author
	epoch     commit.Digest
	signature *commit.Signature // verified, or nil
}

func (w *waiter) origin() origin {
	o := origin{author: w.commit.Author, signature: w.signature}
	if e := w.commit.Envelope; e != nil {
		o.epoch = e.Epoch
	}
	return o
}

func (d *Doc) originOf(n int) origin {
	h := d.history
	return origin{h.authorOf(n), h.private.epochOf(n), d.signed[h.ids[n]]}
}

// mustSign reports whether a child carries the signature of this parent.
func (o origin) mustSign(child *commit.Commit) bool {
	return child.Author != o.author || signsOwnParent(child, o.epoch)
}

// vouches checks that a commit has the signature of its i-th parent if it must, and none otherwise.
func (d *Doc) vouches(w *waiter, i int, parent origin) error {
	if w.vouches(i) {
		return nil
	}
	p := w.commit.Parents[i]
	known := p.Signature != nil && parent.signature != nil && *p.Signature == *parent.signature
	if must := parent.mustSign(w.commit); must != (p.Signature != nil) || must && !known && !commit.Verify(parent.author, d.id, p.ID, p.Signature) {
		return fmt.Errorf("verify parent %s: bad signature: %w", p.ID, ErrInvalid)
	}
	w.vouch(i)
	return nil
}
