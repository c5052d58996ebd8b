package crdt

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// proven returns the waiting commits that can be applied, parents before children: the signed ones whose ancestors are
// all present, and those ancestors. An unsigned commit waits as long as the descendant that vouches for it does, since
// a new commit on top of it would need its signature.
func (d *Doc) proven(r *Report) []*waiter {
	var list []*waiter
	complete := d.waiting.proven()
	d.verifyEdges(complete)
	for _, w := range slices.Backward(complete) {
		if !w.visit.needed && w.signature == nil {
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
			parent.visit.needed = true
		}
	}
	slices.Reverse(list)
	return list
}

// verifyFew is the number of signatures that are not worth another processor.
const verifyFew = 16

// edge is a commit's link to its i-th parent, which has this author.
type edge struct {
	child  *waiter
	i      int
	author commit.Author
}

// verifyEdges verifies the signatures that proven will ask for, in batches and on all processors: they are most of the
// work if authors have written in turns. proven examines any that fail once more.
func (d *Doc) verifyEdges(complete []*waiter) {
	edges := d.signedEdges(complete)
	if len(edges) <= verifyFew {
		return
	}
	slices.SortFunc(edges, func(a, b edge) int { return bytes.Compare(a.author[:], b.author[:]) })
	authors, heads, valid := make([]commit.Author, len(edges)), make([]commit.Parent, len(edges)), make([]bool, len(edges))
	for k, e := range edges {
		authors[k], heads[k] = e.author, e.child.commit.Parents[e.i]
	}
	var tasks sync.WaitGroup
	size := max(verifyFew, (len(edges)-1)/runtime.GOMAXPROCS(0)+1)
	for first := 0; first < len(edges); first += size {
		end := min(first+size, len(edges))
		tasks.Go(func() { copy(valid[first:], commit.VerifyEach(authors[first:end], d.id, heads[first:end])) })
	}
	tasks.Wait()
	for k, e := range edges {
		if valid[k] {
			e.child.vouch(e.i)
		}
	}
}

// signedEdges returns one link with an unverified signature to each waiting parent. Further links to a parent carry the
// same signature, as a rule.
func (d *Doc) signedEdges(complete []*waiter) (edges []edge) {
	for _, w := range slices.Backward(complete) {
		for i, p := range w.commit.Parents {
			if p.Signature == nil || w.vouches(i) {
				continue
			}
			if parent := d.waiting.commits[p.ID]; parent != nil && !parent.visit.listed && parent.signature == nil && parent.origin().maySign(w.commit) {
				edges, parent.visit.listed = append(edges, edge{w, i, parent.commit.Author}), true
			}
		}
	}
	return edges
}

// origin holds the fields of a commit that decide whether a child must carry its signature.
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

// maySign reports whether a child may carry that signature. A merge in a private document always may: see opensWith.
func (o origin) maySign(child *commit.Commit) bool {
	if o.mustSign(child) {
		return true
	}
	return child.Envelope != nil && len(child.Parents) > 1
}

// vouches checks that a commit has the signature of its i-th parent if it must, and none unless it may.
func (d *Doc) vouches(w *waiter, i int, parent origin) error {
	if w.vouches(i) {
		return nil
	}
	p := w.commit.Parents[i]
	signed := p.Signature != nil
	known := signed && parent.signature != nil && *p.Signature == *parent.signature
	expected := parent.mustSign(w.commit) || (signed && parent.maySign(w.commit))
	valid := signed == expected
	if valid && signed && !known {
		valid = commit.Verify(parent.author, d.id, p.ID, p.Signature)
	}
	if !valid {
		return fmt.Errorf("verify parent %s: bad signature: %w", p.ID, ErrInvalid)
	}
	w.vouch(i)
	return nil
}

// unproven returns the applied commits whose only proof was a descendant that turned out to be invalid. They must wait
// for another signed descendant.
func (d *Doc) unproven() map[commit.ID]bool {
	g := &d.history.graph
	list := make(map[commit.ID]bool)
	proven := func(n int) bool {
		isBase := n == 0 && d.base != nil
		return d.signed[d.history.ids[n]] != nil || isBase
	}
	if !slices.ContainsFunc(g.Heads(), func(n int) bool { return !proven(n) }) {
		return list
	}

	// Peel unsigned heads off the graph. A parent whose children are all gone becomes a head, and is examined in its
	// turn.
	children := make(map[int]int) // by commit: its children that begin a chain and are not on the list
	for _, parents := range g.Runs() {
		for _, p := range parents {
			children[int(p)]++
		}
	}

	var parents []int
	for heads := slices.Clone(g.Heads()); len(heads) > 0; {
		n := heads[len(heads)-1]
		heads = heads[:len(heads)-1]
		if proven(n) {
			continue
		}
		list[d.history.ids[n]] = true
		parents = g.Parents(parents[:0], n)
		for _, p := range parents {
			if !g.Chain(p, n) {
				children[p]--
			}
			// The next in its chain is on the list, or there is none.
			last := p+1 == g.Len() || !g.Chain(p, p+1) || list[d.history.ids[p+1]]
			if last && children[p] == 0 {
				heads = append(heads, p)
			}
		}
	}
	return list
}

// dropSignatures drops the signatures of commits on which no commit will be made.
func (d *Doc) dropSignatures() {
	heads := d.history.graph.Heads()
	if d.Locked() > 0 {
		heads = slices.Concat(heads, d.history.tips())
	}
	if len(d.signed) > len(heads) {
		signed := make(map[commit.ID]*commit.Signature, len(heads))
		for _, n := range heads {
			id := d.history.ids[n]
			signed[id] = d.signed[id]
		}
		d.signed = signed
	}
}
