package confirm

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// A voidRemoval is a revocation that was to leave a device no role, though it reads on.
type voidRemoval struct {
	amendment commit.ID
	device    commit.Author
}

// voidRemovals returns those of one author. A demotion is none, since its target reads in any case.
func voidRemovals(r *authority.Roster, members roster.List, by commit.Author) (list []voidRemoval) {
	for i := range r.Len() {
		e := r.Entry(i)
		if e.Author != by || e.Revocation == nil {
			continue
		}
		for _, m := range members.Filter(roster.IsPersonal) {
			if m.Card.Device != by && e.Revocation.Names(m.Card) && !isReadmitted(r, i, m.Card) {
				list = append(list, voidRemoval{e.ID, m.Card.Device})
			}
		}
	}
	return list
}

// lostRemovals returns those that a recovery has voided. An owner decides whether to make them again.
func lostRemovals(core *crdt.Doc, self commit.Author) (list []voidRemoval) {
	lost := workspace.LostDevices(core)
	if len(lost) == 0 {
		return nil
	}
	for _, x := range inspect.LostRemovals(core, func(device commit.Author) bool { return slices.Contains(lost, device) }) {
		if device := x.Member.Card.Device; device != self && !x.Member.Keeper && len(x.Again.Grants) == 0 {
			list = append(list, voidRemoval{x.Commit, device})
		}
	}
	return list
}

// isReadmitted reports whether a revocation itself grants a device a role, or a later amendment that has the power to. The
// grants of those whom it names count only once they are readmitted too, or they could hide that it is void.
func isReadmitted(r *authority.Roster, revocation int, card commit.Card) bool {
	view, target := r.View(r.All()), r.Entry(revocation).Revocation
	named, readmitted := make(map[commit.Author]bool), make(map[commit.Author]bool)
	for i := range r.Len() {
		e := r.Entry(i)
		isTrusted := !named[e.Author] || readmitted[e.Author]
		counts := i == revocation || (e.Past().Has(revocation) && isTrusted && view.Power(i) >= commit.Write)
		for _, g := range slices.DeleteFunc(slices.Clone(e.Grants), func(g commit.Grant) bool { return g.Keeper }) {
			device := g.Card.Device
			named[device] = named[device] || target.Names(g.Card)
			readmitted[device] = readmitted[device] || counts
		}
	}
	return readmitted[card.Device]
}
