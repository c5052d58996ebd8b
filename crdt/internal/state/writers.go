package state

// AppendWriters appends the commits that have a dot in the object or below it, and those in the logs of its texts and
// lists, which include void ones. The object may be nil.
func (o *Object) AppendWriters(commits []int) []int {
	if o == nil {
		return commits
	}
	return o.Content.appendWriters(appendCommits(commits, o.Made))
}

func (m *Map) appendWriters(commits []int) []int {
	for _, child := range m.All() {
		commits = child.peeked().AppendWriters(commits)
	}
	return commits
}

func (e *Set) appendWriters(commits []int) []int {
	for _, dots := range e.elements {
		commits = appendCommits(commits, dots)
	}
	return commits
}

func (r *Register) appendWriters(commits []int) []int { return appendCommits(commits, r.Dots) }

func (c *Counter) appendWriters(commits []int) []int { return appendCommits(commits, c.Dots) }

func (o *ordered) appendWriters(commits []int) []int { return o.seq.AppendCommits(commits) }

func appendCommits(commits []int, dots []Dot) []int {
	for _, d := range dots {
		commits = append(commits, d.Commit)
	}
	return commits
}
