package version2

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// A recovery voids the lost device's commits that it has not seen. The writers and keepers that had accepted them repeat
// the edits, and an owner repeats the others. A new grant would be unsafe: a keeper could forward it without the next
// removal, so that writers send the device their keys.
//
// Up to release 0.6.0 an owner copied those edits instead. A copy names the latest originals by commit.OpUndo, which has
// no effect on another author's commits. A repeat leaves those originals out.

func (p *Rules) LostMembers(of rules.Loss) (w rules.LostMembers) {
	for _, r := range p.recoveries(of) {
		p.addLostMembers(&w, r)
	}
	return w
}

// recovery is a revocation by the recovery key that was meant to keep all work.
type recovery struct {
	commit  int
	unaware authority.Set // the amendments that do not follow it
	lost    map[commit.Author]bool
	known   []int // a version whose commits are left out, or nil
}

// hasVoided reports whether commit n is a lost device's, and is not left out.
func (r recovery) hasVoided(h *history.History, n int) bool {
	return r.lost[h.AuthorOf(n)] && !h.Graph.Contains(r.known, n)
}

func (p *Rules) recoveries(of rules.Loss) (list []recovery) {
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
		if p.history.Graph.Contains(of.Known, a.commit) {
			r.known = of.Known
		}
		for k := range p.amendments {
			e := p.roster.Entry(k)
			if e.Past().Has(i) {
				continue
			}
			r.unaware = r.unaware.With(k)
			for _, g := range e.Grants {
				if x.Names(g.Card) && !slices.ContainsFunc(cuts, func(cut *commit.Revocation) bool { return cut.Names(g.Card) }) {
					r.lost[g.Card.Device] = of.Of == nil || of.Of(g.Card.Device)
				}
			}
		}
		list = append(list, r)
	}
	return list
}

// addLostMembers compares the members with those that the document would have without a recovery.
func (p *Rules) addLostMembers(w *rules.LostMembers, r recovery) {
	now, without := p.now(), p.view(r.unaware)
	for _, m := range without.Members() {
		if r.lost[m.By] && now.Role(m.Card.Device) < m.Role && !p.revokedBeyond(r.unaware, m.Card, m.Role) && !slices.Contains(w.Invited, m) {
			w.Invited = append(w.Invited, m)
		}
	}
	for i, a := range p.amendments {
		e := p.roster.Entry(i)
		if !r.hasVoided(p.history, a.commit) || !without.Effective().Has(i) || now.Effective().Has(i) {
			continue
		}
		for _, m := range now.Members() {
			left, stays := without.Member(m.Card.Device)
			isListed := func(x rules.LostRemoval) bool { return x.Member == m }
			if !e.Revocation.Names(m.Card) || m.Role <= left.Role || m.Role >= commit.Owner ||
				p.revokedBeyond(r.unaware, m.Card, left.Role) || slices.ContainsFunc(w.Removals, isListed) {
				continue
			}
			again := rules.Amendment{Remove: &rules.Removal{Device: m.Card.Device}}
			if len(e.Revocation.Cut) > 0 {
				again.Remove.Cut = p.history.Named(a.cut)
			}
			if stays {
				again.Grants = []commit.Grant{left.Grant}
			}
			w.Removals = append(w.Removals, rules.LostRemoval{Commit: e.ID, Member: m, Again: again})
		}
	}
}

// revokedBeyond reports whether an effective revocation outside a set has left a device at most some role. Its role is
// then settled, whatever it has been granted since.
func (p *Rules) revokedBeyond(s authority.Set, card commit.Card, role commit.Role) bool {
	exceeds := func(g commit.Grant) bool { return g.Card.Device == card.Device && g.Role > role }
	for i := range p.amendments {
		e := p.roster.Entry(i)
		if !s.Has(i) && p.now().Effective().Has(i) && e.Revocation.Names(card) && !slices.ContainsFunc(e.Grants, exceeds) {
			return true
		}
	}
	return false
}

func (p *Rules) LostEdits(of rules.Loss, read rules.Reading) (lost []int, _ error) {
	h := p.history

	// Find the void edits of lost devices. Leave out those that would be void without the recovery too, and those whose
	// author had seen it.
	for _, r := range p.recoveries(of) {
		voidAnyway := p.voidIn(p.view(r.unaware))
		for _, n := range p.Unrepeated(h.Graph.Heads()) {
			isLost := r.hasVoided(h, n) && p.IsEdit(n) && !history.Has(voidAnyway, n)
			if isLost && !h.Graph.Contains([]int{n}, r.commit) && !(standing{p, p.now()}).IsCut(n) && !p.isFinal(n) {
				lost = append(lost, n)
			}
		}
	}
	if len(lost) == 0 {
		return nil, nil
	}

	lost = slices.Compact(slices.Sorted(slices.Values(lost)))
	copied, err := p.copiedBeside(lost, read)
	return slices.DeleteFunc(lost, func(n int) bool { return h.Graph.Contains(copied, n) }), err
}

// isFinal reports whether a horizon in effect has settled the effect of commit n, so that no repeat changes it.
func (p *Rules) isFinal(n int) bool {
	floor := p.Floor()
	return floor != horizon.None && p.history.Graph.Contains([]int{floor}, n)
}

// copiedBeside returns the latest originals of the copies that have their effect, or are among some edits that are about
// to get it.
func (p *Rules) copiedBeside(edits []int, read rules.Reading) (copied []int, _ error) {
	h := p.history
	first := h.Graph.Len()
	for i, a := range p.amendments {
		if p.roster.Entry(i).Revocation != nil && p.Role(p.roster.Entry(i).Author) == commit.Recovery {
			first = min(first, a.commit)
		}
	}

	void := p.Void(h.Graph.Heads())
	for n := first + 1; n < h.Graph.Len(); n++ {
		if history.Has(void, n) && !history.Has(edits, n) {
			continue
		}
		originals, err := p.originalsOf(n, read)
		if err != nil {
			return nil, fmt.Errorf("list the lost work of %s: %w", h.Doc, err)
		}
		copied = append(copied, originals...)
	}
	return h.Graph.Reduce(copied), nil
}

// originalsOf returns the latest edits that commit n has copied.
func (p *Rules) originalsOf(n int, read rules.Reading) ([]int, error) {
	originals, known := p.originals[n]
	if known || p.history.IDs[n] == (commit.ID{}) { // the open commit has no ID yet
		return originals, nil
	}
	if p.roleAt(p.history.AuthorOf(n), []int{n}) == commit.Owner {
		ops, err := read(n)
		if err != nil {
			return nil, err
		}
		for _, op := range ops.Document {
			if op.Code != commit.OpUndo {
				continue
			}
			if c, ok := p.history.Number(commit.ID(op.Data)); ok && c < n && p.history.AuthorNumber(c) != p.history.AuthorNumber(n) {
				originals = append(originals, c)
			}
		}
	}
	slices.Sort(originals)
	p.originals[n] = originals
	return originals, nil
}
