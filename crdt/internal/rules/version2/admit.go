package version2

import (
	"errors"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Excludes is false: a commit that needs the history before a horizon cancels it.
func (p *Rules) Excludes([]int) bool { return false }

func (p *Rules) Origin(n int) history.Origin {
	h := p.history
	return history.Origin{Author: h.AuthorOf(n), Epoch: p.epochOf(n), Signature: p.replica.Signatures.Of(h.IDs[n])}
}

// Admit checks the control and the author's role. The verdict needs no key, so keepers reach the same one.
func (p *Rules) Admit(received history.Received, parents []int, b *rules.Batch) (*commit.Ops, error) {
	c := received.Commit
	if len(parents) == 1 && parents[0] > 0 && c.Parents[0].Signature == nil && len(c.Envelope.Control) == 0 {
		// Its parent is an edit with the same author, epoch and amendments, and has passed the checks below.
		return p.addJudging(received, parents, &p.noControl, b), nil
	}
	control, err := commit.ParseControl(c)
	if err != nil {
		return nil, errors.Join(history.ErrInvalid, err)
	}
	if err := p.checkControl(p.history.Doc, c, control, parents); err != nil {
		return nil, err
	}
	if err := p.checkUnsigned(c, parents); err != nil {
		return nil, err
	}
	p.replica.Keys.Learn(p.history.Doc, control.Wraps)
	return p.addJudging(received, parents, control, b), nil
}

func (p *Rules) Repeat(c history.Received, parents []int, b *rules.Batch) (*commit.Ops, error) {
	control, err := commit.ParseControl(c.Commit)
	if err != nil {
		return nil, err
	}
	return p.addJudging(c, parents, control, b), nil
}

// Readd keeps the operations that it has decrypted.
func (p *Rules) Readd(received history.Received, parents []int) (ops *commit.Ops, keep bool, err error) {
	c := received.Commit
	control, err := commit.ParseControl(c)
	if err != nil {
		return nil, false, err
	}
	n, locked := p.add(received, parents, control)
	switch {
	case locked:
		for _, parent := range c.Parents { // they may be the frontier
			p.replica.Signatures.Put(parent.ID, parent.Signature)
		}
	case c.Envelope.IsEdit():
		ops = p.replica.Keys.Open(nil, p.history.Doc, c)
		p.history.NoteUndos(n, ops)
	}
	return ops, true, nil
}

// addJudging adds a valid commit, and finds its effect on the earlier ones. It returns the operations to apply at once,
// or nil.
func (p *Rules) addJudging(received history.Received, parents []int, control *commit.Control, b *rules.Batch) *commit.Ops {
	h := p.history
	c := received.Commit

	// Only an amendment, a repeat or a cancelled horizon can change which earlier commits have an effect, so only then is
	// the list taken for a comparison.
	var voidBefore []int
	repeats := control.Repeat != nil || p.ledger.Awaits(received.ID)
	judges := len(parents) > 0 && (control.Amendment != nil || repeats || parents[0] < p.Floor()) // the last cancels a horizon
	if judges {
		voidBefore = p.Void(h.Graph.Heads())
	}
	n, locked := p.add(received, parents, control)

	// If earlier commits become void or valid, or a new key unlocks them, the state must be computed again: setting
	// Hidden asks for that. Otherwise an edit that can be decrypted is applied at once.
	switch {
	case b.Hidden != nil: // the state is computed again in the end
	case judges && !slices.Equal(voidBefore, slices.DeleteFunc(p.Void(h.Graph.Heads()), func(c int) bool { return c == n })):
		b.Hidden = rules.Hidden(p, voidBefore)
	case len(control.Wraps) > 0 && p.canOpenMore():
		b.Hidden = rules.Hidden(p, p.Void(h.Graph.Heads()))
	case c.Envelope.IsEdit() && !locked:
		b.Plaintext = slices.Grow(b.Plaintext, len(c.Envelope.Sealed))
		ops := p.replica.Keys.Open(b.Plaintext, h.Doc, c)
		h.NoteUndos(n, ops)
		return ops
	}
	return nil
}

// add adds a valid commit to the history.
func (p *Rules) add(c history.Received, parents []int, control *commit.Control) (n int, locked bool) {
	n = p.history.Add(c.ID, c.Commit.Author, parents)
	p.followInBallots(n, parents)
	p.addControl(n, c.Block, control)

	e := c.Commit.Envelope
	lacksKey := e.IsEdit() && !p.replica.Keys.Has(e.Epoch)
	if lacksKey {
		p.lacks[e.Epoch] = true
	}
	unclaimed := !lacksKey && e.IsEdit() && !p.claimedIn(parents, e.Epoch)
	p.setEpoch(n, e.Epoch)
	return n, p.place(n, parents, lacksKey || unclaimed)
}

// claimedIn reports whether a version declares an epoch, whose key is known, with the right claim. Otherwise no writer
// would pass the key on, and a new member could read nothing that is built on an edit under it.
func (p *Rules) claimedIn(version []int, epoch commit.Digest) bool {
	if slices.ContainsFunc(version, func(n int) bool { return p.epochOf(n) == epoch }) {
		return true // that edit was checked: if it failed, its children are locked anyway
	}
	key, _ := p.replica.Keys.Key(epoch)
	return slices.ContainsFunc(p.keyCommits, func(k keyCommit) bool {
		return k.control.Epoch == epoch && p.history.Graph.Contains(version, k.commit) && k.control.Claim == key.Claim(p.history.Doc, k.author)
	})
}
