package version2

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Magic begins a snapshot of version 2. It holds decrypted content, but no key. Its sections between the embedded base
// and the root are these:
//
//	unused      0, for a section of version 1
//	commits     see history.Writer
//	unused      0, 0, 0
//	undos       see history.Writer
//	base        only if there is one: 1 if its key is missing, else 0
//	controls    how many later commits have an amendment, keys, a vote or a repeat; of each: commits since the one before it, length, block
//	epochs      runs of commits: how many commits; 0 if they are no edits, else their state and the epoch
//	signatures  how many commits that are not locked have only locked children; of each: commit, 64 bytes
const Magic = "crdt\x03"

// The states of an epoch in a snapshot.
const (
	epochNone = iota
	epochOpen
	epochLocked // the key is missing
	epochHeld   // the key is here, but the edits are locked: by an ancestor, or for lack of a right claim
)

func (p *Rules) Write(w *history.Writer) {
	var embedded []byte
	if p.base != nil {
		embedded = p.base.bytes
	}
	w.Begin(Magic)
	w.Data = append(pack.AppendSized(w.Data, embedded), 0)
	w.Commits()
	w.Data = append(w.Data, 0, 0, 0)
	w.Undos()
	p.writeControl(w)
}

// writeControl writes the sections that follow the undos.
func (p *Rules) writeControl(w *history.Writer) {
	// The writer's graph must have the same critical commits as the document's, under its own numbers.
	for _, s := range p.unsettled {
		s.First, s.End = int(w.Number[s.First]), int(w.Number[s.End])
		w.Graph.Unsettle(s)
	}

	// With a base, commit 0 is the horizon, whose controls the base holds already.
	controls := slices.Concat(p.keyCommits, p.votes)
	for i, a := range p.amendments {
		controls = append(controls, keyCommit{commit: a.commit, block: p.roster.Entry(i).Block})
	}
	for _, r := range p.ledger.Repeats() {
		controls = append(controls, keyCommit{commit: r.Commit, block: r.Block})
	}
	if p.base != nil {
		controls = slices.DeleteFunc(controls, func(c keyCommit) bool { return c.commit == 0 })
		w.Data = append(w.Data, 0)
		if p.IsLocked(0) {
			w.Data[len(w.Data)-1] = 1
		}
	}

	slices.SortFunc(controls, func(a, b keyCommit) int { return cmp.Compare(w.Number[a.commit], w.Number[b.commit]) })
	w.Uint(len(controls))
	last := 0
	for _, c := range controls {
		w.Uint(int(w.Number[c.commit]) - last)
		w.Data, last = pack.AppendSized(w.Data, c.block.RawData()), int(w.Number[c.commit])
	}

	p.writeEpochs(w)

	// The next commit builds on the frontier, and needs its signatures. Those of the heads are stored outside the
	// snapshot.
	inner := slices.DeleteFunc(p.history.ByID(p.frontier), func(n int) bool {
		return slices.Contains(p.history.Graph.Heads(), n) || p.replica.Signatures.Of(p.history.IDs[n]) == nil
	})
	w.Uint(len(inner))
	for _, n := range inner {
		w.Uint(int(w.Number[n]))
		w.Data = append(w.Data, p.replica.Signatures.Of(p.history.IDs[n])[:]...)
	}
}

func (p *Rules) writeEpochs(w *history.Writer) {
	for i := 0; i < len(w.Order); {
		epoch, state, first := p.epochOf(w.Order[i]), p.epochState(w.Order[i]), i
		for i < len(w.Order) && p.epochOf(w.Order[i]) == epoch && p.epochState(w.Order[i]) == state {
			i++
		}
		w.Uint(i - first)
		w.Uint(state)
		if state != epochNone {
			w.Data = append(w.Data, epoch[:]...)
		}
	}
}

func (p *Rules) epochState(n int) int {
	switch epoch := p.epochOf(n); {
	case epoch == commit.Digest{}:
		return epochNone
	case p.lockedCount == 0 && len(p.lacks) == 0:
	case p.lacks[epoch]:
		return epochLocked
	case p.IsLocked(n):
		return epochHeld
	}
	return epochOpen
}

// Read reads a snapshot from after its embedded base, which may be nil, up to its root. The caller checks the Reader's
// error.
func Read(r *history.Reader, replica *rules.Replica, embedded rules.Base) *Rules {
	p := New(r.History, replica)
	base, _ := embedded.(*Base)
	genesis := r.Sized()
	if base == nil && (embedded != nil || len(genesis) > 0) {
		r.Fail("base of another version")
	}

	if base == nil {
		r.Commits(nil)
	} else {
		r.Commits(base.outset)
	}
	if unused := r.Bytes(3); r.Err() == nil && string(unused) != "\x00\x00\x00" {
		r.Fail("grants or horizons of another version")
	}
	r.Undos()
	if r.Err() == nil {
		p.readControl(r, base)
	}
	return p
}

// readControl reads the output of writeControl.
func (p *Rules) readControl(r *history.Reader, base *Base) {
	if base != nil {
		p.addCarried(base)
		if r.UpTo(1) == 1 {
			p.lacks[base.epoch] = true
		}
	}
	at := 0
	for i := range r.Count(2) {
		before := at
		at = r.After(at)
		if (at == before) != (i == 0 && base == nil) {
			r.Fail("control of commit %d", at)
		}
		if b, err := commit.Block(bytes.Clone(r.Sized())); r.Err() == nil && (err != nil || !p.readdControl(at, b)) {
			r.Fail("control of commit %d", at)
		}
		if r.Err() != nil {
			return
		}
	}
	p.readEpochs(r)
	for range r.Count(1 + len(commit.Signature{})) {
		if n, s := r.Commit(), r.Bytes(len(commit.Signature{})); r.Err() == nil {
			p.replica.Signatures.Put(p.history.IDs[n], new(commit.Signature(s)))
		}
	}
}

// readdControl adds the control of commit n, and reports whether the block fits.
func (p *Rules) readdControl(n int, b block.Block) bool {
	c, id, err := commit.Decode(b)
	if err != nil || id != p.history.IDs[n] || c.Envelope == nil {
		return false
	}
	control, err := commit.ParseControl(c)
	if err == nil {
		p.addControl(n, b, control)
	}
	return err == nil
}

func (p *Rules) readEpochs(r *history.Reader) {
	g := &p.history.Graph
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
		if b := p.base; n == 0 && b != nil {
			epoch = b.epoch
		}
		p.place(n, parents, p.lacks[epoch] || held[n])
	}
}
