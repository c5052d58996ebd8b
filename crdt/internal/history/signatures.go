package history

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Head is a commit with its author's signature.
type Head struct {
	ID        commit.ID
	Signature *commit.Signature
}

// Authenticate verifies and keeps the signature of a waiting head. It ignores any other head.
func (q *Waiting) Authenticate(h Head) error {
	w, ok := q.commits[h.ID]
	if !ok || w.Signature != nil {
		return nil
	}
	if !commit.Verify(w.Commit.Author, q.doc, h.ID, h.Signature) {
		return fmt.Errorf("verify head %s: bad signature: %w", h.ID, ErrInvalid)
	}
	q.sign(w, h.Signature)
	return nil
}

// Proven returns the waiting commits that can be applied, parents before children: the signed ones whose ancestors are
// all present, and those ancestors. An unsigned commit waits as long as the descendant that vouches for it does, since
// a new commit on top of it would need its signature.
func (q *Waiting) Proven() (list []*Waiter, rejected []Rejection) {
	complete := q.complete()
	q.verifyEdges(complete)
	for _, w := range slices.Backward(complete) {
		if !w.visit.needed && w.Signature == nil {
			continue
		}
		list = append(list, w)
		for i, p := range w.Commit.Parents {
			parent, ok := q.commits[p.ID]
			if !ok {
				continue // it is applied
			}
			if err := q.Vouches(w, i, parent.origin()); err != nil {
				rejected = q.Reject(rejected, w, err)
				break
			}
			if parent.Signature == nil {
				parent.Signature = p.Signature
			}
			parent.visit.needed = true
		}
	}
	slices.Reverse(list)
	return list, rejected
}

// verifyFew is the number of signatures that are not worth another processor.
const verifyFew = 16

// edge is a commit's link to its i-th parent, which has this author.
type edge struct {
	child  *Waiter
	i      int
	author commit.Author
}

// verifyEdges verifies the signatures that Proven will ask for, in batches and on all processors: they are most of the
// work if authors have written in turns. Proven examines any that fail once more.
func (q *Waiting) verifyEdges(complete []*Waiter) {
	edges := q.signedEdges(complete)
	if len(edges) <= verifyFew {
		return
	}
	slices.SortFunc(edges, func(a, b edge) int { return bytes.Compare(a.author[:], b.author[:]) })
	authors, heads, valid := make([]commit.Author, len(edges)), make([]commit.Parent, len(edges)), make([]bool, len(edges))
	for k, e := range edges {
		authors[k], heads[k] = e.author, e.child.Commit.Parents[e.i]
	}
	var tasks sync.WaitGroup
	size := max(verifyFew, (len(edges)-1)/runtime.GOMAXPROCS(0)+1)
	for first := 0; first < len(edges); first += size {
		end := min(first+size, len(edges))
		tasks.Go(func() { copy(valid[first:], commit.VerifyEach(authors[first:end], q.doc, heads[first:end])) })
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
func (q *Waiting) signedEdges(complete []*Waiter) (edges []edge) {
	for _, w := range slices.Backward(complete) {
		for i, p := range w.Commit.Parents {
			if p.Signature == nil || w.vouches(i) {
				continue
			}
			if parent := q.commits[p.ID]; parent != nil && !parent.visit.listed && parent.Signature == nil && parent.origin().MaySign(w.Commit) {
				edges, parent.visit.listed = append(edges, edge{w, i, parent.Commit.Author}), true
			}
		}
	}
	return edges
}

// Origin holds the fields of a commit that decide whether a child must carry its signature.
type Origin struct {
	Author    commit.Author
	Epoch     commit.Digest
	Signature *commit.Signature // verified, or nil
}

func (w *Waiter) origin() Origin {
	o := Origin{Author: w.Commit.Author, Signature: w.Signature}
	if e := w.Commit.Envelope; e != nil {
		o.Epoch = e.Epoch
	}
	return o
}

// MustSign reports whether a child carries the signature of this parent.
func (o Origin) MustSign(child *commit.Commit) bool {
	return child.Author != o.Author || signsOwnParent(child, o.Epoch)
}

// signsOwnParent reports whether c must carry the signature of a parent by its own author, whatever its ancestors are.
// Any commit may become the last one that a reader can open, and that reader needs its signature to build on it. Only
// edits under one key are opened as a whole.
func signsOwnParent(c *commit.Commit, parentEpoch commit.Digest) bool {
	return c.Envelope != nil && (!c.Envelope.IsEdit() || c.Envelope.Epoch != parentEpoch)
}

// MaySign reports whether a child may carry that signature. A merge in a private document always may, and the rules
// decide whether it must.
func (o Origin) MaySign(child *commit.Commit) bool {
	if o.MustSign(child) {
		return true
	}
	return child.Envelope != nil && len(child.Parents) > 1
}

// Vouches checks that a commit has the signature of its i-th parent if it must, and none unless it may.
func (q *Waiting) Vouches(w *Waiter, i int, parent Origin) error {
	if w.vouches(i) {
		return nil
	}
	p := w.Commit.Parents[i]
	signed := p.Signature != nil
	known := signed && parent.Signature != nil && *p.Signature == *parent.Signature
	expected := parent.MustSign(w.Commit) || (signed && parent.MaySign(w.Commit))
	valid := signed == expected
	if valid && signed && !known {
		valid = commit.Verify(parent.Author, q.doc, p.ID, p.Signature)
	}
	if !valid {
		return fmt.Errorf("verify parent %s: bad signature: %w", p.ID, ErrInvalid)
	}
	w.vouch(i)
	return nil
}
