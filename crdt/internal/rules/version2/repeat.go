package version2

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// A repeat names void edits instead of copying them. They take effect in their own places, so rival repeats count once,
// and no edit among the originals, later grant or later cut needs a correction.
//
// A locked repeat does not count, nor does a locked name. Otherwise the state would differ from the version on which the
// next edit is made, and one commit under a secret key could stop all editing.

// repeat places a commit.Repeat in the graph.
type repeat struct {
	commit int
	block  block.Block
	last   []commit.ID // they may not have arrived
	except []int
}

// cover is one name of a repeat that counts.
type cover struct {
	repeat int // its index
	last   int
}

// remainder caches the void commits of a view that some covers leave without effect.
type remainder struct {
	covers []cover
	of     int // so many void commits
	void   []int
}

func (p *Rules) HasRepeats() bool { return len(p.repeats) > 0 }

func (p *Rules) IsRepeated(n int) bool {
	return p.HasRepeats() && history.Has(p.voidIn(p.now()), n) && p.isEdit(n) && !p.IsVoid(p.history.Graph.Heads(), n)
}

func (p *Rules) Repeaters(of commit.Author) []commit.Author {
	h := p.history
	roles := make(map[commit.Author]commit.Role)
	for _, c := range p.coversIn(p.now(), h.Graph.Heads()) {
		if by := h.AuthorOf(p.repeats[c.repeat].commit); h.AuthorOf(c.last) == of {
			roles[by] = p.Role(by)
		}
	}
	return rules.SortedAuthors(roles)
}

func (p *Rules) isEdit(n int) bool { return p.epochOf(n) != commit.Digest{} }

// mayRepeat reports whether a device is a writer or a keeper.
func (v *view) mayRepeat(device commit.Author) bool {
	m, _ := v.Member(device)
	return m.Role >= commit.Write || m.Keeper
}

// checkRepeat checks a repeat against the membership as of its parents. Its names are not checked, since a compacted
// replica could not do so.
func (p *Rules) checkRepeat(author commit.Author, x *commit.Repeat, parents []int) error {
	if !p.viewAt(parents).mayRepeat(author) {
		return fmt.Errorf("author %s repeats edits, but is neither a writer nor a keeper: %w", author, rules.ErrRole)
	}
	if p.base == nil || p.liesBetween(x.Last, 0, parents) {
		return nil
	}
	if z := p.baseBallot(); z == nil || !z.AgreedIn(&p.history.Graph, parents) {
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
	r := repeat{commit: n, block: b, last: x.Last, except: slices.DeleteFunc(h.Known(x.Except), isForeign)}
	for _, id := range x.Last {
		if !h.Has(id) {
			p.awaited[id] = true
		}
	}

	// It changes the effect of its own ancestors, as a new grant does. A name that is no ancestor is concurrent with the
	// revocation, so no commit in between is critical.
	named := slices.DeleteFunc(h.Known(x.Last), isForeign)
	for _, c := range p.voidIn(p.viewAt(parents)) {
		if slices.ContainsFunc(named, func(last int) bool { return p.standsFor(last, c) }) {
			p.unsettleFrom(c, n)
			break
		}
	}

	p.repeats = append(p.repeats, r)
	for _, z := range p.ballots {
		p.judgeRepeat(z, r)
	}
}

// judgeRepeat breaks a horizon that is not agreed yet, if a repeat may give an edit before it an effect.
func (p *Rules) judgeRepeat(z *ballot, r repeat) {
	version := []int{r.commit}
	if !z.AgreedIn(&p.history.Graph, version) && !p.liesBetween(r.last, z.At, version) {
		z.Break(r.commit)
	}
}

// standsFor reports whether commit n is last, or an ancestor of it by the same author.
func (p *Rules) standsFor(last, n int) bool {
	h := p.history
	return h.AuthorNumber(last) == h.AuthorNumber(n) && h.Graph.Contains([]int{last}, n)
}

// unrepeated is voidIn for the view of a version, without the commits that this version repeats.
func (p *Rules) unrepeated(version []int) []int {
	v := p.viewAt(version)
	void := p.voidIn(v)
	if len(p.repeats) == 0 || len(void) == 0 {
		return void
	}

	covers := p.coversIn(v, version)
	if v.left.of == len(void) && slices.Equal(v.left.covers, covers) {
		return v.left.void
	}
	isRepeated := func(n int) bool {
		has := func(c cover) bool {
			return p.standsFor(c.last, n) && !p.history.Graph.Contains(p.repeats[c.repeat].except, n)
		}
		return slices.ContainsFunc(covers, has) && !p.isCut(v, n)
	}
	v.left = remainder{covers: covers, of: len(void), void: slices.DeleteFunc(slices.Clone(void), isRepeated)}
	return v.left.void
}

// coversIn returns the names that count in a version, whose view is v.
func (p *Rules) coversIn(v *view, version []int) (covers []cover) {
	h := p.history
	isShown := func(n int) bool { return !p.IsLocked(n) && h.Graph.Contains(version, n) }
	for i, r := range p.repeats {
		if !isShown(r.commit) || !p.counts(v, r) {
			continue
		}
		for _, id := range r.last {
			if last, ok := h.Number(id); ok && isShown(last) && h.AuthorNumber(last) != h.AuthorNumber(r.commit) {
				covers = append(covers, cover{repeat: i, last: last})
			}
		}
	}
	return covers
}

// counts reports whether the author of a repeat had the right to make it.
func (p *Rules) counts(v *view, r repeat) bool {
	if !history.Has(p.voidIn(v), r.commit) {
		return true
	}
	return v.Vouches(p.history.AuthorOf(r.commit), p.amendmentsIn([]int{r.commit}), p.inCut(r.commit))
}

// isCut reports whether a void commit was discarded on purpose.
func (p *Rules) isCut(v *view, n int) bool {
	if v.cutsOnly == nil {
		v.cutsOnly = v.CutsOnly()
	}
	return !v.cutsOnly.Keeps(p.history.AuthorOf(n), p.inCut(n))
}

// Accepted includes the edits that are locked, so a keeper gets any at all.
func (p *Rules) Accepted(before []int) []int {
	h, me := p.history, p.replica.Author
	if !p.Voids() || !p.now().mayRepeat(me) || !p.viewAt(before).mayRepeat(me) {
		return nil
	}
	voidBefore := p.Void(before)
	return slices.DeleteFunc(slices.Clone(p.unrepeated(h.Graph.Heads())), func(n int) bool {
		hadEffect := p.isEdit(n) && !history.Has(voidBefore, n) && h.Graph.Contains(before, n)
		return !hadEffect || h.AuthorOf(n) == me || p.isCut(p.now(), n)
	})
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

	// A locked name does not count yet, so the last edit that can be read is named too.
	var latest []int
	for _, n := range slices.Backward(edits) {
		isNamed := func(last int) bool { return p.IsLocked(last) == p.IsLocked(n) && p.standsFor(last, n) }
		if !slices.ContainsFunc(latest, isNamed) && !h.Graph.Contains(copied, n) {
			latest = append(latest, n)
		}
	}

	except := h.Named(h.ByID(copied))
	for last := range slices.Chunk(h.Named(h.ByID(latest)), commit.RepeatNamesMax) {
		drafts = append(drafts, &commit.Control{Repeat: &commit.Repeat{Last: last, Except: except}})
	}
	return drafts, nil
}
