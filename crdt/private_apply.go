package crdt

import (
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// admitPrivate applies a commit of version 2 whose place in the graph is checked, or returns why every replica rejects
// it. The verdict needs no key, so keepers reach the same one.
func (a *applying) admitPrivate(w *waiter, parents []int) error {
	d, c := a.doc, w.commit
	if len(parents) == 1 && parents[0] > 0 && c.Parents[0].Signature == nil && len(c.Envelope.Control) == 0 {
		// Its parent is an edit with the same author, epoch and amendments, and has passed the checks below.
		a.applyPrivate(w, parents, &a.noControl)
		return nil
	}
	control, err := commit.ParseControl(c)
	if err != nil {
		return errors.Join(ErrInvalid, err)
	}
	h := d.history
	if len(parents) == 0 {
		h = newHistory() // the document stays empty if its first commit is rejected
		h.private = newPrivateHistory()
	}
	if err := h.checkControl(d.id, c, control, parents); err != nil {
		return err
	}
	if err := h.checkUnsigned(c, parents); err != nil {
		return err
	}
	d.keys.learn(d.id, control.Wraps)
	a.applyPrivate(w, parents, control)
	return nil
}

func (h *history) checkControl(doc commit.ID, c *commit.Commit, control *commit.Control, parents []int) error {
	before := h.viewAt(parents)
	switch {
	case len(parents) == 0 && control.Amendment == nil:
		return fmt.Errorf("the first commit names no owner: %w", ErrInvalid)
	case len(parents) > 0 && before.Role(c.Author) < commit.Write:
		return fmt.Errorf("author %s lacks the write role: %w", c.Author, ErrRole)
	case c.Envelope.IsEdit() && !slices.ContainsFunc(h.private.epochs[c.Envelope.Epoch], func(n int) bool { return h.graph.Contains(parents, n) }):
		return fmt.Errorf("the edit does not follow its epoch: %w", ErrInvalid)
	case len(control.Horizon) > 0:
		return checkVote(doc, c.Author, control.Horizon)
	case control.Amendment == nil:
		return nil
	}
	if err := commit.VerifyAmendment(doc, c, control.Amendment); err != nil {
		return errors.Join(ErrInvalid, err)
	}
	return h.checkAmendment(c.Author, control.Amendment, parents)
}

// checkAmendment returns an error unless author may make this change of membership in a commit with these parents.
// Received amendments and this replica's own drafts pass the same check.
func (h *history) checkAmendment(author commit.Author, a *commit.Amendment, parents []int) error {
	if err := h.viewAt(parents).Check(author, a); errors.Is(err, authority.ErrRole) {
		return roleError{err}
	} else if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := h.checkAgainstBase(a, parents); err != nil {
		return err
	}
	r := a.Revocation
	if r == nil || len(r.Cut) == 0 {
		return nil
	}
	cut, ok := h.numbered(r.Cut)
	if !ok || slices.ContainsFunc(cut, func(n int) bool { return !h.graph.Contains(parents, n) }) {
		return fmt.Errorf("its cut is not among its ancestors: %w", ErrInvalid)
	}
	if !slices.Equal(r.CutAmendments, h.private.roster.Latest(h.amendmentsIn(cut))) {
		return fmt.Errorf("it names other amendments than its cut has: %w", ErrInvalid)
	}
	return nil
}

// roleError is a refusal of package authority as an ErrRole.
type roleError struct{ error }

func (roleError) Is(target error) bool { return target == ErrRole }

// applyPrivate applies a commit of version 2 that may be applied.
func (a *applying) applyPrivate(w *waiter, parents []int, control *commit.Control) {
	d, h, c := a.doc, a.doc.history, w.commit
	if other := h.fork(c.Author, parents); other >= 0 {
		a.report.Forks = append(a.report.Forks, Fork{c.Author, h.ids[other], w.id})
	}

	// Only an amendment or a cancelled horizon can change which earlier commits are void, so only then is the list
	// taken for a comparison.
	var voidBefore []int
	judges := len(parents) > 0 && (control.Amendment != nil || parents[0] < h.floor()) // the latter cancels a horizon
	if judges {
		voidBefore = h.Void(h.graph.Heads())
	}

	unseen := h.unseen(h.graph.Heads(), parents)
	n, locked := d.addPrivate(h, w.id, w.block, c, control, parents)
	if w.signature != nil {
		d.signed[w.id] = w.signature
	}
	if locked {
		d.unopened.keep(w.id, w.block)
	}

	// If earlier commits become void or valid, or a new key unlocks them, the state must be computed again: setting
	// hidden asks for that. Otherwise an edit that can be decrypted is applied at once.
	switch {
	case a.hidden != nil: // the state is computed again in the end
	case judges && !slices.Equal(voidBefore, slices.DeleteFunc(h.Void(h.graph.Heads()), func(c int) bool { return c == n })):
		a.hidden = h.hidden(voidBefore)
	case len(control.Wraps) > 0 && h.private.canOpenMore(d.keys):
		a.hidden = h.hidden(h.Void(h.graph.Heads()))
	case c.Envelope.IsEdit() && !locked:
		a.plaintext = slices.Grow(a.plaintext, len(c.Envelope.Sealed))
		ops := d.keys.open(a.plaintext, d.id, c)
		h.undoes(n, ops)
		d.apply(&step{history: h, commit: n, unseen: unseen, void: h.isVoid(h.graph.Heads(), n)}, ops)
	}
}

// addPrivate adds a commit of version 2 to a history.
func (d *Doc) addPrivate(h *history, id commit.ID, b block.Block, c *commit.Commit, control *commit.Control, parents []int) (n int, locked bool) {
	if h.private == nil {
		h.private = newPrivateHistory()
	}
	n = h.add(c.Author, parents)
	h.name(n, id)
	h.addControl(n, b, control)
	e := c.Envelope
	lacksKey := e.IsEdit() && !d.keys.has(e.Epoch)
	if lacksKey {
		h.private.lacks[e.Epoch] = true
	}
	unclaimed := !lacksKey && e.IsEdit() && !d.claimedIn(h, parents, e.Epoch)
	h.private.setEpoch(n, e.Epoch)
	return n, h.private.place(n, parents, lacksKey || unclaimed)
}

// claimedIn reports whether a version declares an epoch, whose key is known, with the right claim. Otherwise no writer
// would pass the key on, and a new member could read nothing that is built on an edit under it.
func (d *Doc) claimedIn(h *history, version []int, epoch commit.Digest) bool {
	p := h.private
	if slices.ContainsFunc(version, func(n int) bool { return p.epochOf(n) == epoch }) {
		return true // that edit was checked: if it failed, its children are locked anyway
	}
	key, _ := d.keys.key(epoch)
	return slices.ContainsFunc(p.keyCommits, func(k keyCommit) bool {
		return k.control.Epoch == epoch && h.graph.Contains(version, k.commit) && k.control.Claim == key.Claim(d.id, k.author)
	})
}

// readdPrivate is readd for a commit of version 2.
func (d *Doc) readdPrivate(h *history, id commit.ID, b block.Block, c *commit.Commit, parents []int, decrypted map[int]*commit.Ops) error {
	control, err := commit.ParseControl(c)
	if err != nil {
		return err
	}
	n, locked := d.addPrivate(h, id, b, c, control, parents)
	switch {
	case locked:
		for _, p := range c.Parents { // they may be the frontier
			if p.Signature != nil {
				d.signed[p.ID] = p.Signature
			}
		}
	case c.Envelope.IsEdit():
		decrypted[n], _ = d.keys.ops(d.id, c) // it fails only in version 1
		h.undoes(n, decrypted[n])
	}
	return nil
}

// hidden returns the commits that have no effect on the state: the void ones, and those that are locked.
func (h *history) hidden(void []int) map[commit.ID]bool {
	hidden := make(map[commit.ID]bool)
	for _, n := range void {
		hidden[h.ids[n]] = true
	}
	for n, locked := range h.private.locked {
		if locked {
			hidden[h.ids[n]] = true
		}
	}
	return hidden
}

// reportHidden lists the earlier commits whose effect has changed, after the state was computed again.
func (a *applying) reportHidden() {
	h := a.doc.history
	now, fresh := h.hidden(h.Void(h.graph.Heads())), make(map[commit.ID]bool)
	for _, w := range a.admitted {
		fresh[w.id] = true
	}
	for _, id := range h.ids {
		switch {
		case fresh[id]:
		case now[id] && !a.hidden[id]:
			a.report.Void = append(a.report.Void, id)
		case a.hidden[id] && !now[id]:
			a.report.Restored = append(a.report.Restored, id)
		}
	}
}

// signsOwnParent reports whether c must carry the signature of a parent by its own author, whatever its ancestors are.
// Any commit may become the last one that a reader can open, and that reader needs its signature to build on it. Only
// edits under one key are opened as a whole.
func signsOwnParent(c *commit.Commit, parentEpoch commit.Digest) bool {
	return c.Envelope != nil && (!c.Envelope.IsEdit() || c.Envelope.Epoch != parentEpoch)
}

// opensWith reports whether the key of edit n opens all edits that a version has beyond n and its ancestors. A merge of
// that version under the same key is then locked only if n is, so it needs no signature of n.
func (h *history) opensWith(n int, version []int) bool {
	p := h.private
	epoch := p.epochOf(n)
	for _, s := range h.unseen(version, []int{n}) {
		for i := p.runOf(s.First); i < len(p.epochRuns) && p.epochRuns[i].first < s.End; i++ {
			if e := p.epochRuns[i].epoch; e != epoch && e != (commit.Digest{}) {
				return false
			}
		}
	}
	return true
}

// checkUnsigned refuses a merge that lacks the signature of a parent which a reader may open without it.
func (h *history) checkUnsigned(c *commit.Commit, parents []int) error {
	if len(parents) < 2 {
		return nil
	}
	for _, p := range c.Parents {
		if p.Signature != nil {
			continue
		}
		if n, _ := h.number(p.ID); !h.opensWith(n, parents) {
			return fmt.Errorf("it merges another epoch, and lacks the signature of parent %s: %w", p.ID, ErrInvalid)
		}
	}
	return nil
}
