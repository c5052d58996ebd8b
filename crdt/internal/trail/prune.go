package trail

import (
	"bytes"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Prune returns a trail that knows only the latest commits, at least one, and those that the content names. It names a
// commit if it contains its key, or its ID as text.
func (t *Trail) Prune(latest int, content []byte) *Trail {
	kept := t.named(max(0, len(t.Nodes)-latest), content)
	heirs := t.heirs(kept)

	// Number the nodes that remain. One that stays only for the shape of the graph loses its key.
	pruned := &Trail{Sequences: make(map[string][]Run)}
	numbers := make([]int, len(t.Nodes))
	for i, n := range t.Nodes {
		if heirs[i] != i {
			continue
		}
		if !kept[i] {
			n.Key = Key{}
		}
		numbers[i] = len(pruned.Nodes)
		pruned.Nodes = append(pruned.Nodes, Node{Key: n.Key})
	}
	number := func(node int) int { return numbers[heirs[node]] }

	// An heir takes over the parents of the nodes that merge into it.
	for i, n := range t.Nodes {
		heir := &pruned.Nodes[number(i)]
		for _, p := range n.Parents {
			if heirs[p] != heirs[i] {
				heir.Parents = append(heir.Parents, number(p))
			}
		}
	}
	for i, n := range pruned.Nodes {
		slices.Sort(n.Parents)
		pruned.Nodes[i].Parents = slices.Compact(n.Parents)
	}

	// Neighbouring runs that differed only in merged nodes now become one.
	for path, runs := range t.Sequences {
		var merged []Run
		for _, r := range runs {
			merged = appendRun(merged, r.renumbered(number))
		}
		pruned.Sequences[path] = merged
	}
	return pruned
}

// idTextPrefix begins the text of every commit's ID.
const idTextPrefix = "bafyrei"

// named reports for each node whether the content names it. The nodes from recent on count as named.
func (t *Trail) named(recent int, content []byte) []bool {
	named := make([]bool, len(t.Nodes))
	old := make(map[Key]int, recent)
	for i, n := range t.Nodes {
		switch {
		case i >= recent:
			named[i] = true
		case n.Key != Key{}:
			old[n.Key] = i
		}
	}
	textSize := len(commit.ID{}.String())
	for ; len(old) > 0 && len(content) >= len(Key{}); content = content[1:] {
		key := Key(content)
		if len(content) >= textSize && bytes.HasPrefix(content, []byte(idTextPrefix)) {
			c, _ := cid.Decode(string(content[:textSize])) // any other text gives the zero key
			id, _ := commit.IDOf(c)
			key = KeyOf(id)
		}
		if i, ok := old[key]; ok {
			named[i] = true
		}
	}
	return named
}

// heirs returns the node into which each one merges, which may be itself. A node merges if all its children have one
// heir: a version of kept nodes then has either both or neither.
func (t *Trail) heirs(kept []bool) []int {
	heirs := slices.Repeat([]int{None}, len(t.Nodes))
	for i, n := range slices.Backward(t.Nodes) {
		if kept[i] || heirs[i] == None {
			heirs[i] = i
		}
		for _, p := range n.Parents {
			if heirs[p] == None || heirs[p] == heirs[i] {
				heirs[p] = heirs[i]
			} else {
				heirs[p] = p
			}
		}
	}
	return heirs
}

// neverCounts reports whether the edit is void in every version that has it.
func (e Edit) neverCounts() bool { return e.Voided == e.By && e.Restored == None }

// appendRun appends a run unless no version shows it, and merges it with an equal neighbour.
func appendRun(runs []Run, r Run) []Run {
	r.Deletes = slices.Compact(slices.DeleteFunc(r.Deletes, Edit.neverCounts))
	if r.Insert.neverCounts() || slices.Contains(r.Deletes, Edit{r.Insert.By, None, None}) {
		return runs
	}
	if len(runs) > 0 {
		last := &runs[len(runs)-1]
		if last.Insert == r.Insert && slices.Equal(last.Deletes, r.Deletes) && (last.Copies == nil) == (r.Copies == nil) {
			last.N += r.N
			last.Copies = append(last.Copies, r.Copies...)
			return runs
		}
	}
	r.Copies = slices.Clip(r.Copies) // a merge must not overwrite those of another run
	return append(runs, r)
}
