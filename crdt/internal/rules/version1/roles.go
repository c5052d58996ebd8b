package version1

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// grant says that an author has a role from a commit on.
type grant struct {
	commit, index int // index of the operation among those without an object
	author        commit.Author
	role          commit.Role
}

// compare orders grants by when they were made.
func (g grant) compare(o grant) int {
	return cmp.Or(cmp.Compare(g.commit, o.commit), cmp.Compare(g.index, o.index), slices.Compare(g.author[:], o.author[:]))
}

// grant notes a grant. One that removes an author makes grants by that author void.
func (r *Rules) grant(g grant) {
	clear(r.roles)
	r.grants[g.author] = append(r.grants[g.author], g)
	if g.role < commit.Write && g.commit > 0 { // nothing is concurrent to the first commit
		r.removed = append(r.removed, g)
	}
}

// grants returns the grants that commit n makes. Only a manager's operations on roles have an effect.
func grants(c *commit.Commit, n int, role commit.Role, ops *commit.Ops) []grant {
	var list []grant
	if c.Gen == 1 {
		list = append(list, grant{commit: n, index: -1, author: c.Author, role: commit.Manage})
	}
	for i, op := range ops.Document {
		if op.Code == commit.OpRole && role == commit.Manage {
			list = append(list, grant{commit: n, index: i, author: commit.Author(op.Data), role: commit.Role(op.Count)})
		}
	}
	return list
}

// roleAt returns an author's role as of a version: the lowest among the grants that no later one replaces. Grants by a
// concurrently removed manager are void, but removals are not: two managers that remove each other are both removed.
func (r *Rules) roleAt(author commit.Author, version []int) commit.Role {
	var valid []grant
	for _, g := range r.grants[author] {
		if r.history.Graph.Contains(version, g.commit) && (g.role < commit.Write || !r.isRevoked(version, g.commit)) {
			valid = append(valid, g)
		}
	}
	role, found := commit.None, false
	for _, g := range valid {
		replaced := slices.ContainsFunc(valid, func(o grant) bool {
			if o.commit == g.commit {
				return o.index > g.index
			}
			return r.history.Graph.Contains([]int{o.commit}, g.commit)
		})
		if !replaced && (!found || g.role < role) {
			role, found = g.role, true
		}
	}
	return role
}

// Role returns an author's role as of all commits. Only a new grant can change it, because other commits do not
// affect the order of the grants.
func (r *Rules) Role(author commit.Author) commit.Role {
	role, ok := r.roles[author]
	if !ok && len(r.grants[author]) > 0 {
		role = r.roleAt(author, r.history.Graph.Heads())
		r.roles[author] = role
	}
	return role
}

// roleOf returns the role that a commit's author has in it.
func (r *Rules) roleOf(c *commit.Commit, parents []int) commit.Role {
	if len(parents) == 0 {
		return commit.Manage // of a document that did not exist before
	}
	if slices.Equal(parents, r.history.Graph.Heads()) {
		return r.Role(c.Author)
	}
	return r.roleAt(c.Author, parents)
}

func (r *Rules) Members() map[commit.Author]commit.Role {
	members := make(map[commit.Author]commit.Role)
	for a := range r.grants {
		if role := r.Role(a); role > commit.None {
			members[a] = role
		}
	}
	return members
}

// Changes returns the removals, repeats and cuts.
func (r *Rules) Changes() (commits []int) {
	for _, removal := range r.removed {
		commits = append(commits, removal.commit)
	}
	for _, v := range r.verdicts {
		commits = append(commits, v.commit)
	}
	slices.Sort(commits)
	return commits
}

func (r *Rules) ChangeCount() int { return len(r.removed) + len(r.verdicts) }

func (r *Rules) Voids() bool { return len(r.removed) > 0 }

func (r *Rules) Void(version []int) []int { return r.withoutRepeated(version, r.revoked(version)) }

func (r *Rules) IsVoid(version []int, c int) bool {
	return r.isRevoked(version, c) && len(r.withoutRepeated(version, []int{c})) > 0
}

// revoked lists the commits of a version that are concurrent with their author's removal in that version.
func (r *Rules) revoked(version []int) []int {
	g := &r.history.Graph
	var void []int
	for _, removal := range r.removed {
		if !g.Contains(version, removal.commit) {
			continue
		}
		for _, s := range r.history.Unseen(version, []int{removal.commit}) {
			for c := s.First; c < s.End; c++ {
				if r.history.AuthorOf(c) == removal.author && !g.Contains([]int{c}, removal.commit) {
					void = append(void, c)
				}
			}
		}
	}
	slices.Sort(void)
	return slices.Compact(void)
}

func (r *Rules) isRevoked(version []int, c int) bool {
	g := &r.history.Graph
	author := r.history.AuthorOf(c)
	return slices.ContainsFunc(r.removed, func(removal grant) bool {
		return removal.author == author && g.Contains(version, removal.commit) &&
			!g.Contains([]int{removal.commit}, c) && !g.Contains([]int{c}, removal.commit)
	})
}

func (r *Rules) VoidGiven(n int) []int {
	version := []int{n}
	return r.withoutRepeated(version, slices.DeleteFunc(r.revoked(r.Tips()), func(c int) bool { return !r.isRevoked(version, c) }))
}
