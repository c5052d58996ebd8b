package version2

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// rules.Ledger has the rules of repeats. This file adds those of keepers, cuts and horizons.

// remainder caches the void commits of a view that some covers leave without effect.
type remainder struct {
	covers []rules.Cover
	of     int // so many void commits
	void   []int
}

func (p *Rules) Ledger() *rules.Ledger { return p.ledger }

func (p *Rules) Departures(device commit.Author) []commit.ID { return p.now().Departures(device) }

func (p *Rules) IsEdit(n int) bool { return p.epochOf(n) != commit.Digest{} }

// standing implements rules.Standing.
type standing struct {
	rules *Rules
	view  *view
}

func (p *Rules) StandingAt(version []int) rules.Standing { return standing{p, p.viewAt(version)} }

// MayRepeat reports whether a device is a writer or a keeper.
func (s standing) MayRepeat(device commit.Author) bool {
	m, _ := s.view.Member(device)
	return m.Role >= commit.Write || m.Keeper
}

func (s standing) IsRevoked(n int) bool { return history.Has(s.rules.voidIn(s.view), n) }

func (s standing) Counts(n int) bool {
	p := s.rules
	return !s.IsRevoked(n) || s.view.Vouches(p.history.AuthorOf(n), p.amendmentsIn([]int{n}), p.inCut(n))
}

func (s standing) IsCut(n int) bool {
	if s.view.cutsOnly == nil {
		s.view.cutsOnly = s.view.CutsOnly()
	}
	return !s.view.cutsOnly.Keeps(s.rules.history.AuthorOf(n), s.rules.inCut(n))
}

// checkRepeat checks a repeat against the membership as of its parents. Its names are not checked, since a compacted
// replica could not do so.
func (p *Rules) checkRepeat(author commit.Author, x *commit.Repeat, parents []int) error {
	if !p.StandingAt(parents).MayRepeat(author) {
		return fmt.Errorf("author %s repeats edits, but is neither a writer nor a keeper: %w", author, rules.ErrRole)
	}
	if p.base == nil || p.liesBetween(x.Last, 0, parents) {
		return nil
	}
	if z := p.baseBallot(); z == nil || !p.yieldsTo(z, author, parents) {
		return fmt.Errorf("it may repeat compacted edits: %w", history.ErrBeforeHorizon)
	}
	return nil
}

// liesBetween reports whether some commits all follow a horizon, and are in a version.
func (p *Rules) liesBetween(ids []commit.ID, at int, version []int) bool {
	g := &p.history.Graph
	return !slices.ContainsFunc(ids, func(id commit.ID) bool {
		n, ok := p.history.Number(id)
		return !ok || n == at || !g.Contains([]int{n}, at) || !g.Contains(version, n)
	})
}

// addRepeat records that the newest commit, n, is a repeat.
func (p *Rules) addRepeat(n int, b block.Block, x *commit.Repeat) {
	h := p.history
	parents := h.Graph.Parents(nil, n)
	isForeign := func(c int) bool { return !h.Graph.Contains(parents, c) }
	r := rules.Repeat{Commit: n, Block: b, Last: x.Last, Except: slices.DeleteFunc(h.Known(x.Except), isForeign)}

	// It changes the effect of its own ancestors, as a new grant does. A name that is no ancestor is concurrent with the
	// revocation, so no commit in between is critical.
	named := slices.DeleteFunc(h.Known(x.Last), isForeign)
	for _, c := range p.voidIn(p.viewAt(parents)) {
		if slices.ContainsFunc(named, func(last int) bool { return p.ledger.StandsFor(last, c) }) {
			p.unsettleFrom(c, n)
			break
		}
	}

	p.ledger.Add(r)
	for _, z := range p.ballots {
		p.judgeRepeat(z, r)
	}
}

// judgeRepeat breaks a horizon if a repeat may give an edit before it an effect.
func (p *Rules) judgeRepeat(z *ballot, r rules.Repeat) {
	version := []int{r.Commit}
	if !p.yieldsTo(z, p.history.AuthorOf(r.Commit), version) && !p.liesBetween(r.Last, z.At, version) {
		z.Break(r.Commit)
	}
}

// yieldsTo reports whether a horizon is final for a repeat on some version. For a keeper's it never is: a keeper has no
// vote, and release 0.6.0 names a horizon while a keeper is away with an edit that it had confirmed.
func (p *Rules) yieldsTo(z *ballot, author commit.Author, version []int) bool {
	return p.roleAt(author, version) >= commit.Write && z.AgreedIn(&p.history.Graph, version)
}

func (p *Rules) KeepersToHear() []commit.Author {
	var settled, recent authority.Set
	if floor := p.Floor(); floor != horizon.None {
		settled = p.amendmentsIn([]int{floor})
	}
	for i := range p.roster.Len() {
		if p.roster.Entry(i).Revocation != nil && !settled.Has(i) {
			recent = recent.With(i)
		}
	}

	keepers := make(map[commit.Author]commit.Role)
	for i := range p.roster.Len() {
		e := p.roster.Entry(i)
		if e.Past().Covers(recent) {
			continue
		}
		for _, g := range e.Grants {
			if m, _ := p.now().Member(g.Card.Device); m.Keeper {
				keepers[g.Card.Device] = m.Role
			}
		}
	}
	return rules.SortedAuthors(keepers)
}

// Unrepeated is voidIn for the view of a version, without the commits that this version repeats.
func (p *Rules) Unrepeated(version []int) []int {
	v := p.viewAt(version)
	void := p.voidIn(v)
	if len(p.ledger.Repeats()) == 0 || len(void) == 0 {
		return void
	}

	s := standing{p, v}
	covers := p.ledger.Covers(s, version)
	if v.left.of == len(void) && slices.Equal(v.left.covers, covers) {
		return v.left.void
	}
	isRepeated := func(n int) bool { return p.ledger.Restores(s, covers, n) }
	v.left = remainder{covers: covers, of: len(void), void: slices.DeleteFunc(slices.Clone(void), isRepeated)}
	return v.left.void
}

func (p *Rules) DraftRepeats(edits []int, read rules.Reading) (drafts []*commit.Control, _ error) {
	if len(edits) == 0 {
		return nil, nil
	}
	h := p.history
	copied, err := p.copiedBeside(edits, read)
	if err != nil {
		return nil, err
	}

	latest := p.ledger.Names(slices.DeleteFunc(slices.Clone(edits), func(n int) bool { return h.Graph.Contains(copied, n) }))
	except := h.Named(h.ByID(copied))
	for last := range slices.Chunk(h.Named(h.ByID(latest)), commit.RepeatNamesMax) {
		drafts = append(drafts, &commit.Control{Repeat: &commit.Repeat{Last: last, Except: except}})
	}
	return drafts, nil
}
