package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// A recovery voids the lost device's commits that it has not seen. Only a new grant could make them valid, and a keeper
// could forward that grant without the next removal, so that writers send the device their keys. An owner therefore
// copies the edits. The copy names the latest originals by commit.OpUndo, which has no effect on another author's commits.

// LostWork is the work of lost devices that a recovery without a cut has voided, and that no owner has applied again.
type LostWork struct {
	Edits []commit.ID // parents first
	// Removed lists the members that a lost device had removed or demoted, and that have their roles back.
	Removed []Device
	// Removals repeat those changes, with their original cuts.
	Removals []Amendment
	// Invited lists the void invitations and promotions.
	Invited []Device
}

// Empty reports whether no work is void.
func (w LostWork) Empty() bool { return len(w.Edits)+len(w.Removed)+len(w.Invited) == 0 }

// LostWork returns the work of lost devices that has turned up after their recovery. Only an owner gets any. It updates
// caches, so it must not run concurrently with any other call of d.
func (d *Doc) LostWork() (w LostWork, err error) {
	h, recoveries := d.history, d.recoveries()
	for _, r := range recoveries {
		h.addLostMembers(&w, r)
	}
	edits, err := d.lostEdits(recoveries)
	w.Edits = h.named(edits.pending)
	return w, err
}

// recovery is a revocation by the recovery key that was meant to keep all work.
type recovery struct {
	commit  int
	unaware authority.Set // the amendments that do not follow it
	lost    map[commit.Author]bool
}

func (d *Doc) recoveries() (list []recovery) {
	p := d.history.private
	if p == nil || d.Role(d.author) < commit.Owner {
		return nil
	}

	// Go from the newest amendment back, so that a later recovery with a cut is known first. The devices that it names
	// do not count as lost.
	var cuts []*commit.Revocation // they void work on purpose
	for i, a := range slices.Backward(p.amendments) {
		x := p.roster.Entry(i).Revocation
		if x == nil || p.now().Power(i) != commit.Recovery {
			continue
		}
		if len(x.Cut) > 0 {
			cuts = append(cuts, x)
			continue
		}

		// The lost devices are those that the revocation names, among the grants that do not follow it.
		r := recovery{commit: a.commit, lost: make(map[commit.Author]bool)}
		for k := range p.amendments {
			e := p.roster.Entry(k)
			if e.Past().Has(i) {
				continue
			}
			r.unaware = r.unaware.With(k)
			for _, g := range e.Grants {
				if x.Names(g.Card) && !slices.ContainsFunc(cuts, func(cut *commit.Revocation) bool { return cut.Names(g.Card) }) {
					r.lost[g.Card.Device] = true
				}
			}
		}
		list = append(list, r)
	}
	return list
}

// addLostMembers compares the members with those that the document would have without a recovery.
func (h *history) addLostMembers(w *LostWork, r recovery) {
	p := h.private
	now, without := p.now(), p.view(r.unaware)
	for _, m := range without.Members() {
		if r.lost[m.By] && now.Role(m.Card.Device) < m.Role && !p.revokedBeyond(r.unaware, m.Card) && !slices.Contains(w.Invited, Device(m)) {
			w.Invited = append(w.Invited, Device(m))
		}
	}
	for i, a := range p.amendments {
		e := p.roster.Entry(i)
		if !r.lost[e.Author] || !without.Effective().Has(i) || now.Effective().Has(i) {
			continue
		}
		for _, m := range now.Members() {
			left, stays := without.Member(m.Card.Device)
			if !e.Revocation.Names(m.Card) || m.Role <= left.Role || m.Role >= commit.Owner ||
				p.revokedBeyond(r.unaware, m.Card) || slices.Contains(w.Removed, Device(m)) {
				continue
			}
			again := Amendment{Remove: &Removal{Device: m.Card.Device, Cut: h.named(a.cut)}}
			if stays {
				again.Grants = []commit.Grant{left.Grant}
			}
			w.Removed, w.Removals = append(w.Removed, Device(m)), append(w.Removals, again)
		}
	}
}

// revokedBeyond reports whether an effective revocation outside a set names a device, whose role is then settled.
func (p *privateHistory) revokedBeyond(s authority.Set, card commit.Card) bool {
	for i := range p.amendments {
		if !s.Has(i) && p.now().Effective().Has(i) && p.roster.Entry(i).Revocation.Names(card) {
			return true
		}
	}
	return false
}

// lostEdits are the edits that only recoveries make void.
type lostEdits struct {
	pending []int // ascending
	copied  []int
	copies  []int // the commits that have applied the copied ones again
}

func (d *Doc) lostEdits(recoveries []recovery) (e lostEdits, _ error) {
	h, p := d.history, d.history.private

	// Find the void edits of lost devices. Leave out those that would be void without the recovery too, and those whose
	// author had seen it.
	for _, r := range recoveries {
		voidAnyway := h.voidIn(p.view(r.unaware))
		for _, n := range h.voidIn(p.now()) {
			if r.lost[h.authorOf(n)] && p.epochOf(n) != (commit.Digest{}) && !sortedHas(voidAnyway, n) && !h.graph.Contains([]int{n}, r.commit) {
				e.pending = append(e.pending, n)
			}
		}
	}
	e.pending = slices.Compact(slices.Sorted(slices.Values(e.pending)))
	if len(e.pending) == 0 {
		return e, nil
	}

	// Drop the edits that a later commit has already applied again. A copy names only its latest originals, and covers
	// their ancestors too.
	for n := e.pending[0]; n < h.graph.Len() && len(e.pending) > 0; n++ {
		originals, err := d.originalsOf(n)
		if err != nil {
			return e, fmt.Errorf("list the lost work of %s: %w", d.id, err)
		}
		valid := !sortedHas(h.voidIn(p.now()), n)
		if len(originals) == 0 {
			continue
		}
		if !valid && !sortedHas(e.pending, n) {
			continue
		}
		covered := func(c int) bool { return h.graph.Contains(originals, c) }
		if valid { // else the copy was lost in its turn, and stands for its originals
			e.copies = append(e.copies, n)
			e.copied = append(e.copied, slices.DeleteFunc(slices.Clone(e.pending), func(c int) bool { return !covered(c) })...)
		}
		e.pending = slices.DeleteFunc(e.pending, covered)
	}
	return e, nil
}

// originalsOf returns the latest edits that commit n has applied again.
func (d *Doc) originalsOf(n int) ([]int, error) {
	h, p := d.history, d.history.private
	originals, known := p.originals[n]
	if known || h.ids[n] == (commit.ID{}) { // the open commit has no ID yet
		return originals, nil
	}
	if h.role(h.authorOf(n), []int{n}) == commit.Owner {
		_, ops, err := d.source(nil).commit(h.ids[n])
		if err != nil {
			return nil, err
		}
		for _, op := range ops.Document {
			if op.Code != commit.OpUndo {
				continue
			}
			if c, ok := h.number(commit.ID(op.Data)); ok && c < n && h.author[c] != h.author[n] {
				originals = append(originals, c)
			}
		}
	}
	slices.Sort(originals)
	p.originals[n] = originals
	return originals, nil
}

// ReapplyEdits makes the edits of [Doc.LostWork] again, as this author's, so the content is as if they were valid. Seal
// as for Undo. The error is [ErrLocked] if one of them lacks its key.
func (d *Doc) ReapplyEdits() error {
	if d.open != nil {
		return fmt.Errorf("apply lost edits to %s: %w", d.id, ErrOpen)
	}
	e, err := d.lostEdits(d.recoveries())
	if err != nil || len(e.pending) == 0 {
		return err
	}
	if err := d.copyEdits(e); err != nil {
		d.backlog = nil
		return fmt.Errorf("apply lost edits to %s: %w", d.id, err)
	}
	return nil
}

// copyEdits turns the pending edits on, as an undo turns edits off. Earlier copies give way to their originals, on which
// the pending edits build.
func (d *Doc) copyEdits(e lostEdits) error {
	h := d.history
	if slices.ContainsFunc(e.pending, h.private.isLocked) {
		return ErrLocked
	}
	if err := d.writable(); err != nil {
		return err
	}

	// The edits to make are the difference between two histories. Both have the originals in place of the earlier
	// copies, and the second has the pending edits too.
	from, to := h.skipping(e.copies), h.skipping(e.copies)
	from.revived = slices.Sorted(slices.Values(e.copied))
	to.revived = slices.Sorted(slices.Values(slices.Concat(e.copied, e.pending)))
	f := &rollback{doc: d, touched: new(writeSet), version: h.tips(), from: d.source(nil), judge: to, first: to.revived[0]}
	f.transition = &transition{from: from, to: to, first: f.first}
	if err := f.touched.load(f.from, e.pending...); err != nil {
		return err
	}
	if err := f.find(); err != nil {
		return err
	}

	r, tx := reverting{rollback: f, targets: e.pending}, newTx(d)
	r.keys(tx.Keys, f.touched, d.root, f.root)
	r.revertMarks(tx)
	if f.fail(tx.err); f.err != nil {
		return f.err
	}

	// The new commits name the latest pending edits, by which lostEdits recognises them as copies.
	var latest []int
	for _, n := range slices.Backward(e.pending) {
		if !h.graph.Contains(latest, n) {
			latest = slices.Insert(latest, 0, n)
		}
	}
	d.backlog = &backlog{edits: tx.edits, undone: h.named(latest)}
	return d.openBacklog(nil)
}
