package crdt

import (
	"slices"
	"sort"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/causal"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// viewsMax is the number of cached views. Merging concurrent amendments moves between a few.
const viewsMax = 64

// privateHistory is the part of a history that only private documents have.
//
// A commit is locked if it is an edit whose key is missing, or follows one. It is in the graph and its control counts,
// but its operations are not applied, and no commit made here follows it.
type privateHistory struct {
	roster     authority.Roster
	amendments []amendment // by their numbers in the roster
	latest     []int       // the commits of those that no other follows
	granted    map[commit.Author]bool
	views      map[authority.Set]*view
	unsettled  []causal.Span // see unsettle
	originals  map[int][]int // caches originalsOf

	keyCommits []keyCommit
	epochs     map[commit.Digest][]int // the commits that declare each
	epochRuns  []epochRun
	chosen     choice
	supplied   int // the number of amendments and commits with keys when no key was owed

	ballots []*ballot
	votes   []keyCommit // those that count, without author and control

	locked      []bool // by commit; missing entries are false
	lockedCount int
	lacks       map[commit.Digest]bool // the epochs of locked edits whose keys are missing
	frontier    []int                  // the latest commits that are not locked, ascending
}

// amendment places an entry of the roster in the graph.
type amendment struct {
	commit int
	cut    []int // of its revocation
}

// keyCommit is a commit with a new epoch or with wraps.
type keyCommit struct {
	commit  int
	author  commit.Author
	block   block.Block
	control *commit.Control
	stale   bool // it came with a base, and its epoch may precede a removal
}

// epochRun says that the commits from first on, up to the next run, have one epoch. It is zero unless they are edits.
type epochRun struct {
	first int
	epoch commit.Digest
}

// view is the membership as of a set of amendments, and the commits that it makes void.
type view struct {
	*authority.View
	void    []int // ascending
	scanned int   // the commits before this one are judged
}

func newPrivateHistory() *privateHistory {
	return &privateHistory{granted: make(map[commit.Author]bool), views: make(map[authority.Set]*view),
		epochs: make(map[commit.Digest][]int), lacks: make(map[commit.Digest]bool), originals: make(map[int][]int)}
}

// now returns the membership as of all commits.
func (p *privateHistory) now() *view { return p.view(p.roster.All()) }

func (p *privateHistory) view(s authority.Set) *view {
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
func (h *history) viewAt(version []int) *view { return h.private.view(h.amendmentsIn(version)) }

// amendmentsIn returns the amendments of a version.
func (h *history) amendmentsIn(version []int) authority.Set {
	p := h.private
	if !slices.ContainsFunc(p.latest, func(n int) bool { return !h.graph.Contains(version, n) }) {
		return p.roster.All()
	}
	var set authority.Set
	for i, a := range slices.Backward(p.amendments) {
		if !set.Has(i) && h.graph.Contains(version, a.commit) {
			set = set.Union(p.roster.Entry(i).Past())
		}
	}
	return set
}

// voidIn returns all commits that a view makes void, be they in its version or not. The slice must not be changed.
func (h *history) voidIn(v *view) []int {
	if !v.Revokes() {
		return nil
	}
	writes := make(map[int32]bool) // by author
	for ; v.scanned < h.graph.Len(); v.scanned++ {
		n, a := v.scanned, h.author[v.scanned]
		if _, ok := writes[a]; !ok {
			writes[a] = v.Role(h.authors[a]) >= commit.Write
		}
		if !writes[a] && !v.Keeps(h.authors[a], func(r int) bool { return h.graph.Contains(h.private.amendments[r].cut, n) }) {
			v.void = append(v.void, n)
		}
	}
	return v.void
}

// privateVoid returns the commits of a version that are void in it, ascending.
func (h *history) privateVoid(version []int) []int {
	void := slices.DeleteFunc(slices.Clone(h.voidIn(h.viewAt(version))), func(n int) bool { return !h.graph.Contains(version, n) })
	if more := h.frozen(version, void); len(more) > 0 {
		void = slices.Compact(slices.Sorted(slices.Values(append(void, more...))))
	}
	return void
}

// addControl records the control of the newest commit, n.
func (h *history) addControl(n int, b block.Block, control *commit.Control) {
	p := h.private
	if control.Epoch != (commit.Digest{}) || len(control.Wraps) > 0 {
		p.addKeys(keyCommit{commit: n, author: h.authorOf(n), block: b, control: control})
	}
	if len(control.Horizon) > 0 {
		h.addVote(n, b, control.Horizon)
	}
	a := control.Amendment
	if a == nil {
		return
	}
	parents := h.graph.Parents(nil, n)
	cut := parents
	if a.Revocation != nil && len(a.Revocation.Cut) > 0 {
		cut, _ = h.numbered(a.Revocation.Cut)
	}
	h.unsettle(n, parents, cut, a.Grants)
	p.addAmendment(authority.Entry{ID: h.ids[n], Author: h.authorOf(n), Block: b, Amendment: a}, amendment{n, cut})
	p.latest = append(slices.DeleteFunc(p.latest, func(c int) bool { return h.graph.Contains(parents, c) }), n)
	for _, z := range p.ballots {
		h.judgeAmendment(z, len(p.amendments)-1)
	}
}

func (p *privateHistory) addKeys(k keyCommit) {
	if e := k.control.Epoch; e != (commit.Digest{}) {
		p.epochs[e] = append(p.epochs[e], k.commit)
	}
	p.keyCommits = append(p.keyCommits, k)
}

func (p *privateHistory) addAmendment(e authority.Entry, place amendment) {
	p.roster.Add(e)
	p.amendments = append(p.amendments, place)
	for _, g := range e.Grants {
		p.granted[g.Card.Device] = true
	}
}

// unsettle handles an amendment that may change the validity of its own ancestors: a revocation with an earlier cut,
// or a grant to a device that has void commits. Texts and lists assume that the past of a critical commit is final,
// so the commits in between stop counting as critical.
func (h *history) unsettle(n int, parents, cut []int, grants []commit.Grant) {
	first := n
	uncut, _ := h.graph.Diff(parents, cut)
	for _, s := range uncut {
		first = min(first, s.First)
	}
	for _, g := range grants {
		if g.Role < commit.Write || !h.private.granted[g.Card.Device] {
			continue
		}
		void := h.privateVoid(parents) // a horizon may keep them void, but only until it is cancelled
		if i := slices.IndexFunc(void, func(c int) bool { return h.authorOf(c) == g.Card.Device }); i >= 0 {
			first = min(first, void[i])
		}
	}
	if first < n {
		span := causal.Span{First: first, End: n}
		h.graph.Unsettle(span)
		h.private.unsettled = append(h.private.unsettled, span)
	}
}

func (p *privateHistory) isLocked(n int) bool { return p != nil && n < len(p.locked) && p.locked[n] }

func (p *privateHistory) lock(n int) {
	p.locked = append(p.locked, make([]bool, n+1-len(p.locked))...)
	p.locked[n] = true
	p.lockedCount++
}

// place records whether the newest commit, n, is locked, and reports that.
func (p *privateHistory) place(n int, parents []int, lacksKey bool) (locked bool) {
	if lacksKey || slices.ContainsFunc(parents, p.isLocked) {
		p.lock(n)
		return true
	}
	p.frontier = append(slices.DeleteFunc(p.frontier, func(c int) bool { return slices.Contains(parents, c) }), n)
	return false
}

// setEpoch records the epoch of the newest commit, n.
func (p *privateHistory) setEpoch(n int, epoch commit.Digest) {
	if k := len(p.epochRuns); k == 0 || p.epochRuns[k-1].epoch != epoch {
		p.epochRuns = append(p.epochRuns, epochRun{n, epoch})
	}
}

// epochOf returns the epoch of a commit, or zero if it is no edit of a private document.
func (p *privateHistory) epochOf(n int) commit.Digest {
	if p == nil {
		return commit.Digest{}
	}
	return p.epochRuns[p.runOf(n)].epoch
}

// runOf returns the index of the epoch run that holds a commit.
func (p *privateHistory) runOf(n int) int {
	return sort.Search(len(p.epochRuns), func(i int) bool { return p.epochRuns[i].first > n }) - 1
}

// canOpenMore reports whether the keyring has a key that a locked edit waits for.
func (p *privateHistory) canOpenMore(keys *keyring) bool {
	for epoch := range p.lacks {
		if keys.has(epoch) {
			return true
		}
	}
	return false
}

// tips returns the version that the state shows, and on which new commits are made. The slice must not be changed.
func (h *history) tips() []int {
	if h.private != nil {
		return h.private.frontier
	}
	return h.graph.Heads()
}
