package version2

import (
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// viewsMax is the number of cached views. Merging concurrent amendments moves between a few.
const viewsMax = 64

// view is the membership as of a set of amendments, and the commits that it makes void.
type view struct {
	*authority.View
	void    []int // ascending
	scanned int   // the commits before this one are judged

	cutsOnly *authority.View // nil until it is needed
	left     remainder
}

// now returns the membership as of all commits.
func (p *Rules) now() *view { return p.view(p.roster.All()) }

func (p *Rules) view(s authority.Set) *view {
	if v := p.views[s]; v != nil {
		return v
	}
	if len(p.views) == viewsMax {
		clear(p.views)
	}
	p.views[s] = &view{View: p.roster.View(s), scanned: 1} // the first commit, or a base, is never void
	return p.views[s]
}

// viewAt returns the membership as of a version.
func (p *Rules) viewAt(version []int) *view { return p.view(p.amendmentsIn(version)) }

// amendmentsIn returns the amendments of a version.
func (p *Rules) amendmentsIn(version []int) authority.Set {
	if !slices.ContainsFunc(p.latest, func(n int) bool { return !p.history.Graph.Contains(version, n) }) {
		return p.roster.All()
	}
	var set authority.Set
	for i, a := range slices.Backward(p.amendments) {
		if !set.Has(i) && p.history.Graph.Contains(version, a.commit) {
			set = set.Union(p.roster.Entry(i).Past())
		}
	}
	return set
}

func (p *Rules) Role(author commit.Author) commit.Role { return p.now().Role(author) }

func (p *Rules) Person(device commit.Author) commit.Person { return p.now().Person(device) }

func (p *Rules) roleAt(author commit.Author, version []int) commit.Role {
	return p.viewAt(version).Role(author)
}

func (p *Rules) Roster() *authority.Roster { return &p.roster }

func (p *Rules) Devices() []authority.Member { return p.now().Members() }

func (p *Rules) Members() map[commit.Author]commit.Role {
	members := make(map[commit.Author]commit.Role)
	for _, m := range p.Devices() {
		members[m.Card.Device] = m.Role
	}
	return members
}

// Changes returns the amendments and the repeats.
func (p *Rules) Changes() (commits []int) {
	for _, a := range p.amendments {
		commits = append(commits, a.commit)
	}
	for _, r := range p.ledger.Repeats() {
		commits = append(commits, r.Commit)
	}
	slices.Sort(commits)
	return commits
}

func (p *Rules) ChangeCount() int { return len(p.amendments) + len(p.ledger.Repeats()) }

// RemovalProof returns the amendments that show a former member its removal, parents first: its grants, the revocations
// that end them, and their ancestors. They reveal nothing that follows the removal. The result is nil for a member, and
// for a device that never was one.
func (p *Rules) RemovalProof(device commit.Author) []block.Block {
	if !p.granted[device] || p.Role(device) != commit.None {
		return nil
	}
	r := &p.roster
	var shown authority.Set
	var cards []commit.Card
	for i := range r.Len() {
		for _, g := range r.Entry(i).Grants {
			if g.Card.Device == device {
				shown, cards = shown.Union(r.Entry(i).Past()), append(cards, g.Card)
			}
		}
	}
	effective := p.now().Effective()
	for i := range r.Len() {
		e := r.Entry(i)
		if !effective.Has(i) || !slices.ContainsFunc(cards, e.Revocation.Names) {
			continue
		}
		shown = shown.Union(e.Past())
		if r.View(shown).Role(device) == commit.None {
			return blocksOf(r, shown)
		}
	}
	return nil // its invitation is void, which only the removal of another member shows
}

func blocksOf(r *authority.Roster, s authority.Set) (list []block.Block) {
	for i := range r.Len() {
		if s.Has(i) {
			list = append(list, r.Entry(i).Block)
		}
	}
	return list
}
