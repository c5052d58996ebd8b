package crdt

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// The snapshot of a private document has this magic, and one more section before the root. It holds decrypted content,
// but no key.
//
//	base        only if there is one: 1 if its key is missing, else 0
//	controls    how many later commits have an amendment, keys or a vote; of each: commits since the one before it, length, block
//	epochs      runs of commits: how many commits; 0 if they are no edits, else their state and the epoch
//	signatures  how many commits that are not locked have only locked children; of each: commit, 64 bytes
const privateMagic = "crdt\x03"

// The states of an epoch in a snapshot.
const (
	epochNone = iota
	epochOpen
	epochLocked // the key is missing
	epochHeld   // the key is here, but the edits are locked: by an ancestor, or for lack of a right claim
)

func (w *writer) private(d *Doc) {
	h, p := d.history, d.history.private
	// The writer's graph must have the same critical commits as the document's, under its own numbers.
	for _, s := range p.unsettled {
		s.First, s.End = int(w.number[s.First]), int(w.number[s.End])
		w.graph.Unsettle(s)
	}

	// With a base, commit 0 is the horizon, whose controls the base holds already.
	controls := slices.Concat(p.keyCommits, p.votes)
	for i, a := range p.amendments {
		controls = append(controls, keyCommit{commit: a.commit, block: p.roster.Entry(i).Block})
	}
	if d.base != nil {
		controls = slices.DeleteFunc(controls, func(c keyCommit) bool { return c.commit == 0 })
		w.b = append(w.b, 0)
		if p.isLocked(0) {
			w.b[len(w.b)-1] = 1
		}
	}

	slices.SortFunc(controls, func(a, b keyCommit) int { return cmp.Compare(w.number[a.commit], w.number[b.commit]) })
	w.uint(len(controls))
	last := 0
	for _, c := range controls {
		w.uint(int(w.number[c.commit]) - last)
		w.b, last = pack.AppendSized(w.b, c.block.RawData()), int(w.number[c.commit])
	}

	w.epochs(p)

	// The next commit builds on the frontier, and needs its signatures. Those of the heads are stored outside the
	// snapshot.
	inner := slices.DeleteFunc(h.byID(p.frontier), func(n int) bool { return slices.Contains(h.graph.Heads(), n) || d.signed[h.ids[n]] == nil })
	w.uint(len(inner))
	for _, n := range inner {
		w.uint(int(w.number[n]))
		w.b = append(w.b, d.signed[h.ids[n]][:]...)
	}
}

func (w *writer) epochs(p *privateHistory) {
	for i := 0; i < len(w.order); {
		epoch, state, first := p.epochOf(w.order[i]), p.epochState(w.order[i]), i
		for i < len(w.order) && p.epochOf(w.order[i]) == epoch && p.epochState(w.order[i]) == state {
			i++
		}
		w.uint(i - first)
		w.uint(state)
		if state != epochNone {
			w.b = append(w.b, epoch[:]...)
		}
	}
}

func (p *privateHistory) epochState(n int) int {
	switch epoch := p.epochOf(n); {
	case epoch == commit.Digest{}:
		return epochNone
	case p.lockedCount == 0 && len(p.lacks) == 0:
	case p.lacks[epoch]:
		return epochLocked
	case p.isLocked(n):
		return epochHeld
	}
	return epochOpen
}

// private reads the part of a snapshot that only a private document has, as writer.private wrote it. The layout is
// described at privateMagic.
func (r *restorer) private(d *Doc) {
	h := r.history
	h.private = newPrivateHistory()
	if h.base != nil {
		h.private.addCarried(h.base.sealed)
		if r.UpTo(1) == 1 {
			h.private.lacks[h.base.sealed.epoch] = true
		}
	}
	at := 0
	for i := range r.Count(2) {
		before := at
		at = r.after(at)
		if (at == before) != (i == 0 && h.base == nil) {
			r.Fail("control of commit %d", at)
		}
		if b, err := commit.Block(bytes.Clone(r.Sized())); r.Err() == nil && (err != nil || !r.control(at, b)) {
			r.Fail("control of commit %d", at)
		}
		if r.Err() != nil {
			return
		}
	}
	r.epochs()
	for range r.Count(1 + len(commit.Signature{})) {
		if n, s := r.commit(), r.Bytes(len(commit.Signature{})); r.Err() == nil {
			d.signed[h.ids[n]] = new(commit.Signature(s))
		}
	}
}

// control adds the control of commit n, and reports whether the block fits.
func (r *restorer) control(n int, b block.Block) bool {
	h := r.history
	c, id, err := commit.Decode(b)
	if err != nil || id != h.ids[n] || c.Envelope == nil {
		return false
	}
	control, err := commit.ParseControl(c)
	if err == nil {
		h.addControl(n, b, control)
	}
	return err == nil
}

func (r *restorer) epochs() {
	g, p := &r.history.graph, r.history.private
	held := make(map[int]bool)
	for n := 0; n < g.Len() && r.Err() == nil; {
		var epoch commit.Digest
		count, state := r.UpTo(g.Len()-n), r.UpTo(epochHeld)
		if count == 0 {
			r.Fail("an epoch without commits")
		}
		if state != epochNone {
			copy(epoch[:], r.Bytes(len(epoch)))
		}
		if state == epochLocked {
			p.lacks[epoch] = true
		}
		for i := n; state == epochHeld && i < n+count; i++ {
			held[i] = true
		}
		p.setEpoch(n, epoch)
		n += count
	}

	// Without locked edits, the frontier is the heads.
	if len(p.lacks)+len(held) == 0 || r.Err() != nil {
		p.frontier = slices.Clone(g.Heads())
		return
	}

	// Otherwise compute it commit by commit, since the descendants of a locked commit are locked too.
	var parents []int
	for n := range g.Len() {
		parents = g.Parents(parents[:0], n)
		epoch := p.epochOf(n)
		if b := r.history.base; n == 0 && b != nil {
			epoch = b.sealed.epoch
		}
		p.place(n, parents, p.lacks[epoch] || held[n])
	}
}
