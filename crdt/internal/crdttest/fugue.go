package crdttest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// leaf is an element of a text or list, as a node of the tree that defines FugueMax. Its left children come before it,
// and its right children after it.
type leaf struct {
	element       string
	node          *node // the commit that inserted it
	right         *leaf // right origin; nil at the end
	lefts, rights []*leaf
	deleted       []*node
	replacements  []*leaf // that have taken its place, in the order of their operations; they are no nodes of the tree
}

// fugue is one text or list.
type fugue struct {
	roots   []*leaf
	reverts []*node // parents first
}

// walk lists all elements in order.
func walk(list []*leaf, siblings []*leaf) []*leaf {
	for _, l := range siblings {
		list = walk(list, l.lefts)
		list = append(list, l)
		list = walk(list, l.rights)
	}
	return list
}

// place is a leaf of the tree, with those among it and its replacements that are alive: their own commit is in effect,
// and no deletion.
type place struct {
	*leaf
	alive []*leaf
}

func (p place) value() string {
	byRank := func(a, b *leaf) int { return compareRanks(a.node, b.node) }
	return slices.SortedStableFunc(slices.Values(p.alive), byRank)[len(p.alive)-1].element
}

func (p place) delete(n *node) {
	for _, l := range p.alive {
		l.deleted = append(l.deleted, n)
	}
}

// shown are the places of a version that have a living element.
func (f *fugue) shown(version, void map[*node]bool) (places []place) {
	reverted := make(map[*node]bool)
	inEffect := func(n *node) bool { return version[n] && !void[n] && !reverted[n] }
	for _, n := range slices.Backward(f.reverts) {
		for _, target := range n.targets() {
			reverted[target] = reverted[target] || inEffect(n)
		}
	}

	isDead := func(l *leaf) bool { return !inEffect(l.node) || slices.ContainsFunc(l.deleted, inEffect) }
	for _, l := range walk(nil, f.roots) {
		if alive := slices.DeleteFunc(append([]*leaf{l}, l.replacements...), isDead); len(alive) > 0 {
			places = append(places, place{l, alive})
		}
	}
	return places
}

// targets are the commits whose effect a revert of n takes away.
func (n *node) targets() (list []*node) {
	for _, o := range n.ops {
		if o.Code != commit.OpUndo {
			continue
		}
		for t := range n.before {
			isOlder := func(p *node) bool { return p.Gen < t.Gen }
			if t.id == commit.ID(o.Data) && t.Author == n.Author && slices.ContainsFunc(n.parents, isOlder) {
				list = append(list, t)
			}
		}
	}
	return list
}

// sequences are the elements of all texts and lists, by path, when some commits are void.
func (m *model) sequences(void map[*node]bool) map[string][]string {
	trees := make(map[string]*fugue)
	for _, n := range m.commits {
		version := map[*node]bool{n: true}
		maps.Copy(version, n.before)
		for _, o := range n.ops {
			if o.Code == commit.OpClear {
				prefix := fmt.Sprint(o.path)
				for path, f := range trees {
					below := len(path) >= len(prefix) && path[:len(prefix)-1] == prefix[:len(prefix)-1]
					if path == prefix || below {
						f.clear(n, version, n.void)
					}
				}
				continue
			}
			if !o.Code.MakesElements() && o.Code != commit.OpDelete && o.Code != commit.OpRevert {
				continue
			}
			path := fmt.Sprint(o.path)
			if trees[path] == nil {
				trees[path] = new(fugue)
			}
			trees[path].do(o, version, n.void)
		}
	}
	out := make(map[string][]string)
	for path, f := range trees {
		for _, p := range f.shown(m.all(), void) {
			out[path] = append(out[path], p.value())
		}
	}
	return out
}

func (f *fugue) clear(n *node, version, void map[*node]bool) {
	for _, p := range f.shown(version, void) {
		p.delete(n)
	}
}

// do applies an operation, element by element.
func (f *fugue) do(o op, version, void map[*node]bool) {
	if o.Code == commit.OpRevert {
		f.reverts = append(f.reverts, o.node)
		return
	}
	if o.Code == commit.OpDelete {
		if shown := f.shown(version, void); o.Pos < len(shown) {
			for _, p := range shown[o.Pos:][:min(o.Count, len(shown)-o.Pos)] {
				p.delete(o.node)
			}
		}
		return
	}
	if o.Code == commit.OpReplace {
		shown := f.shown(version, void)
		for i, e := range elements(o) {
			if o.Pos < len(shown)-i {
				p := shown[o.Pos+i]
				p.replacements = append(p.replacements, &leaf{element: e, node: o.node})
			}
		}
		return
	}
	for i, e := range elements(o) {
		f.insert(&leaf{element: e, node: o.node}, o.Pos+i, version, void)
	}
}

// elements are the code points or values of an insertion.
func elements(o op) []string {
	var list []string
	if o.path[len(o.path)-1].kind == commit.List {
		for _, v := range commit.Values(o.Data) {
			list = append(list, string(v))
		}
		return list
	}
	return strings.Split(string(o.Data), "")
}

// insert puts x at pos of a version, if there is such a position.
func (f *fugue) insert(x *leaf, pos int, version, void map[*node]bool) {
	shown := f.shown(version, void)
	if pos > len(shown) {
		return
	}
	all := walk(nil, f.roots)
	siblings, after := &f.roots, -1
	if pos > 0 {
		after = slices.Index(all, shown[pos-1].leaf)
		siblings = &all[after].rights
	}
	for _, l := range all[after+1:] {
		if version[l.node] {
			x.right = l
			break
		}
	}
	onRight := true
	if slices.ContainsFunc(*siblings, func(l *leaf) bool { return version[l.node] }) {
		siblings, onRight = &x.right.lefts, false
	}
	at := slices.IndexFunc(*siblings, func(s *leaf) bool {
		if onRight && x.right != s.right {
			if x.right == nil {
				return true
			}
			return s.right != nil && slices.Index(all, x.right) > slices.Index(all, s.right)
		}
		return cmp.Or(slices.Compare(x.node.Author[:], s.node.Author[:]), x.node.id.Compare(s.node.id)) < 0
	})
	if at < 0 {
		at = len(*siblings)
	}
	*siblings = slices.Insert(*siblings, at, x)
}
