package crdt

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/causal"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
)

// history holds the commits of a document without their operations: the graph, the authors and the roles. It refers to
// commits and authors by number.
type history struct {
	graph   causal.Graph
	ids     []commit.ID
	index   map[commit.ID]int // the numbers of the commits that are indexed so far
	indexed int               // the number of those commits
	gens    []uint32
	author  []int32 // of each commit
	last    []int   // commit of each author
	authors []commit.Author
	known   map[commit.Author]int32
	grants  map[commit.Author][]grant
	roles   map[commit.Author]commit.Role // a cache of the present roles of authors with grants
	removed []grant                       // those after which the author may not write
	undos   map[int][]int                 // the commits that each commit undoes, all by the same author
	skipped []int                         // commits without effect in the end
	revived []int                         // void commits with an effect in the end, ascending

	commitMarks map[int]string // see markOf
	markKnown   []bool         // by commit
	reviewed    int            // the membershipVersion at the last review of all migrations; 0 makes one due

	base      *base // the state that commit 0 stands for after compaction, or nil
	baseTrail trailSearch
	horizons  *horizon.Tracker

	private *privateHistory // nil in version 1; otherwise it replaces grants, roles and removed

	marks markIndexes
}

// grant says that an author has a role from a commit on.
type grant struct {
	commit, index int // index of the operation among those without an object
	author        commit.Author
	role          commit.Role
}

func newHistory() *history {
	h := &history{
		index:       make(map[commit.ID]int),
		known:       make(map[commit.Author]int32),
		grants:      make(map[commit.Author][]grant),
		roles:       make(map[commit.Author]commit.Role),
		commitMarks: make(map[int]string),
		undos:       make(map[int][]int),
	}
	h.horizons = horizon.NewTracker(h, horizon.None)
	return h
}

// add adds a commit, whose ID may not be known yet, and returns its number.
func (h *history) add(author commit.Author, parents []int) int {
	gen := uint32(0)
	for _, p := range parents {
		gen = max(gen, h.gens[p])
	}
	a, ok := h.known[author]
	if !ok {
		a = int32(len(h.authors))
		h.known[author] = a
		h.authors = append(h.authors, author)
		h.last = append(h.last, -1)
	}
	h.ids = append(h.ids, commit.ID{})
	h.gens = append(h.gens, gen+1)
	h.author = append(h.author, a)
	n := h.graph.Add(parents...)
	h.last[a] = n
	if h.private != nil {
		for _, z := range h.private.ballots {
			z.Follow(&h.graph, n, parents)
		}
	}
	return n
}

// fork returns the author's latest commit if a commit with these parents does not descend from it, or else -1. An
// honest author has a single history.
func (h *history) fork(author commit.Author, parents []int) int {
	a, ok := h.known[author]
	if !ok || h.graph.Contains(parents, h.last[a]) {
		return -1
	}
	return h.last[a]
}

// name sets the ID of commit n.
func (h *history) name(n int, id commit.ID) {
	h.ids[n] = id
	h.index[id] = n
	if h.indexed == n {
		h.indexed++
	}
}

// number returns the number of a commit. A restored history is indexed on the first call.
func (h *history) number(id commit.ID) (n int, ok bool) {
	for ; h.indexed < len(h.ids); h.indexed++ {
		if id := h.ids[h.indexed]; id != (commit.ID{}) {
			h.index[id] = h.indexed
		}
	}
	n, ok = h.index[id]
	return n, ok
}

func (h *history) authorOf(n int) commit.Author { return h.authors[h.author[n]] }

// Before orders concurrent insertions at one place in a text or list: by author, and then by ID if the author has
// forked.
func (h *history) Before(a, b int) bool {
	x, y := h.authorOf(a), h.authorOf(b)
	return cmp.Or(slices.Compare(x[:], y[:]), h.ids[a].Compare(h.ids[b])) < 0
}

// beats reports whether commit a wins over a concurrent b: by gen, author and ID. A Byzantine writer can win such a
// race, but not for long, as any commit that has seen the winner beats it.
func (h *history) beats(a, b int) bool {
	x, y := h.authorOf(a), h.authorOf(b)
	return cmp.Or(cmp.Compare(h.gens[a], h.gens[b]), slices.Compare(x[:], y[:]), h.ids[a].Compare(h.ids[b])) > 0
}

// Voids reports whether any commit may be void.
func (h *history) Voids() bool {
	if len(h.removed)+len(h.skipped) > 0 {
		return true
	}
	return h.private != nil && h.private.now().Revokes()
}

// Void lists the commits of a version that are concurrent with their author's removal in that version. They keep their
// place, as other commits may have built on them.
func (h *history) Void(version []int) []int {
	var void []int
	if h.private != nil {
		void = h.privateVoid(version)
	}
	for _, r := range h.removed {
		if !h.graph.Contains(version, r.commit) {
			continue
		}
		unseen, _ := h.graph.Diff(version, []int{r.commit})
		for _, s := range unseen {
			for c := s.First; c < s.End; c++ {
				if h.authorOf(c) == r.author && !h.graph.Contains([]int{c}, r.commit) {
					void = append(void, c)
				}
			}
		}
	}
	if slices.Equal(version, h.graph.Heads()) || slices.Equal(version, h.tips()) {
		void = append(void, h.skipped...) // their descendants have seen their effects
		if len(h.revived) > 0 {
			void = slices.DeleteFunc(void, func(n int) bool { return sortedHas(h.revived, n) })
		}
	}
	slices.Sort(void)
	return slices.Compact(void)
}

// isVoid reports whether commit c is void in the version.
func (h *history) isVoid(version []int, c int) bool {
	if h.private != nil {
		void := h.voidIn(h.viewAt(version))
		return sortedHas(void, c) || slices.Contains(h.frozen(version, void), c)
	}
	author := h.authorOf(c)
	return slices.ContainsFunc(h.removed, func(r grant) bool {
		return r.author == author && h.graph.Contains(version, r.commit) &&
			!h.graph.Contains([]int{r.commit}, c) && !h.graph.Contains([]int{c}, r.commit)
	})
}

// role returns an author's role as of a version: the lowest among the grants that no later one replaces. Grants by a
// concurrently removed manager are void, but removals are not: two managers that remove each other are both removed.
func (h *history) role(author commit.Author, version []int) commit.Role {
	if h.private != nil {
		return h.viewAt(version).Role(author)
	}
	var valid []grant
	for _, g := range h.grants[author] {
		if h.graph.Contains(version, g.commit) && (g.role < commit.Write || !h.isVoid(version, g.commit)) {
			valid = append(valid, g)
		}
	}
	role, found := commit.None, false
	for _, g := range valid {
		replaced := slices.ContainsFunc(valid, func(o grant) bool {
			if o.commit == g.commit {
				return o.index > g.index
			}
			return h.graph.Contains([]int{o.commit}, g.commit)
		})
		if !replaced && (!found || g.role < role) {
			role, found = g.role, true
		}
	}
	return role
}

// roleNow returns an author's role as of all commits. Only a new grant can change it, because other commits do not
// affect the order of the grants.
func (h *history) roleNow(author commit.Author) commit.Role {
	if h.private != nil {
		return h.private.now().Role(author)
	}
	role, ok := h.roles[author]
	if !ok && len(h.grants[author]) > 0 {
		role = h.role(author, h.graph.Heads())
		h.roles[author] = role
	}
	return role
}

// grant notes a grant. One that removes an author makes grants by that author void.
func (h *history) grant(g grant) {
	clear(h.roles)
	h.grants[g.author] = append(h.grants[g.author], g)
	if g.role < commit.Write && g.commit > 0 { // nothing is concurrent to the first commit
		h.removed = append(h.removed, g)
	}
}

// undo notes that commit n undoes one with this ID, if that is an older one by the same author, or
// one before the base.
func (h *history) undo(n int, id commit.ID) {
	t, ok := h.number(id)
	if ok && t != n && h.author[t] == h.author[n] && h.graph.Contains([]int{n}, t) {
		h.undos[n] = append(h.undos[n], t)
	} else if !ok && h.base != nil && h.undos[n] == nil {
		h.undos[n] = []int{}
	}
}

// commitsBy returns the commits of an author, the newest last.
func (h *history) commitsBy(author commit.Author) []int {
	a, ok := h.known[author]
	if !ok {
		return nil
	}
	count := 0
	for _, by := range h.author {
		if by == a {
			count++
		}
	}
	list := make([]int, 0, count)
	ascending := true // as they are unless the author has two histories
	for n, by := range h.author {
		if by == a {
			ascending = ascending && (len(list) == 0 || h.gens[list[len(list)-1]] < h.gens[n])
			list = append(list, n)
		}
	}
	if !ascending {
		slices.SortFunc(list, func(a, b int) int {
			if h.beats(a, b) {
				return 1
			}
			return -1
		})
	}
	return list
}

// mainParent returns the parent on the longest chain, or -1.
func (h *history) mainParent(parents []int) int {
	best := -1
	for _, p := range parents {
		switch {
		case best < 0, h.gens[p] > h.gens[best]:
			best = p
		case h.gens[p] == h.gens[best] && h.ids[p].Compare(h.ids[best]) < 0:
			best = p
		}
	}
	return best
}

// refs returns the IDs that a commit with these parents must refer to: see commit.Refs.
func (h *history) refs(parents []int) []commit.ID {
	at := h.mainParent(parents)
	if at < 0 {
		return nil
	}
	gen := h.gens[at] + 1
	var refs []commit.ID
	for _, back := range commit.Refs(uint64(gen)) {
		n, id := h.back(at, gen-uint32(back))
		if n >= 0 {
			at = n
		}
		refs = append(refs, id)
	}
	return refs
}

// byID sorts commits by their IDs.
func (h *history) byID(commits []int) []int {
	return slices.SortedFunc(slices.Values(commits), func(a, b int) int { return h.ids[a].Compare(h.ids[b]) })
}

// numbered returns the numbers of commits, ascending. ok is false if one is unknown.
func (h *history) numbered(ids []commit.ID) (version []int, ok bool) {
	for _, id := range ids {
		n, ok := h.number(id)
		if !ok {
			return nil, false
		}
		version = append(version, n)
	}
	slices.Sort(version)
	return version, true
}

// back returns the commit with this gen on the longest chain that ends at n. If it precedes the
// base, only its ID is known and at is -1.
func (h *history) back(n int, gen uint32) (at int, id commit.ID) {
	if h.base != nil && gen < h.gens[0] {
		for i, back := 0, uint32(commit.RefsEvery); i < len(h.base.spine); i, back = i+1, 2*back {
			if h.base.gen/back*back == gen {
				return -1, h.base.spine[i]
			}
		}
		panic("crdt: a ref that no commit can have")
	}
	for first := h.graph.First(n); h.gens[first] > gen; first = h.graph.First(n) {
		n = h.mainParent(h.graph.Parents(nil, first))
	}
	n -= int(h.gens[n] - gen)
	return n, h.ids[n]
}

// named returns the IDs of commits.
func (h *history) named(commits []int) (ids []commit.ID) {
	for _, n := range commits {
		ids = append(ids, h.ids[n])
	}
	return ids
}

func sortedHas(commits []int, n int) bool {
	_, found := slices.BinarySearch(commits, n)
	return found
}
