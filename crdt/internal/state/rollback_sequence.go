package state

import (
	"cmp"
	"fmt"
	"math"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// Elements reads elements of a text or list, including deleted ones, from the commits that inserted them.
type Elements[E comparable] struct {
	rollback *Rollback
	Object   *Object // as it is now
	names    []Name  // that lead to it
	Read     func(o *Object, pos, n int) []E
	split    func(op commit.Op) []E // returns the elements of an insertion

	// The elements that were read last, which have numbers from first on.
	first int
	list  []E
}

// Hunks returns the differences between the present text or list and its earlier state. Their Back holds all replaced
// elements.
func (i *Elements[E]) Hunks() (list []Hunk[E], err error) {
	pos, open := 0, false
	for _, p := range i.rollback.compare(i.Object) {
		if p.Is && p.Was {
			pos, open = pos+p.N, false
			continue
		}
		if !open {
			list, open = append(list, Hunk[E]{Pos: pos}), true
		}
		k := &list[len(list)-1]
		if p.Is {
			k.N += p.N
			pos += p.N
		} else if k.Back, err = i.Append(k.Back, p.First, p.N); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// LenAfterRevert returns the length that a text or list would have after a revert of some commits, which are ascending.
// It fails if the elements that would return cannot be read.
func (f *Rollback) LenAfterRevert(o *Object, targets []int) (int, error) {
	if o.Name.Kind == commit.Text {
		return TextElements(f, o).lenAfterRevert(targets)
	}
	return ListElements(f, o).lenAfterRevert(targets)
}

func (i *Elements[E]) lenAfterRevert(targets []int) (int, error) {
	st, seq := i.rollback.state, i.Object.Sequence()
	p := &preview[E]{elements: i, length: seq.Len()}
	seq.Preview(&st.history.Graph, st.judge, targets, p)
	return p.length, p.err
}

// preview is a sink that reads the elements which it is passed, and keeps none.
type preview[E comparable] struct {
	elements *Elements[E]
	length   int
	err      error
}

func (p *preview[E]) Insert(_, first, n int) {
	_, err := p.elements.Append(nil, first, n)
	p.length, p.err = p.length+n, cmp.Or(p.err, err)
}

func (p *preview[E]) Delete(_, n int) { p.length -= n }

// Earlier returns the whole text or list in its earlier state, given its Hunks.
func (i *Elements[E]) Earlier(hunks []Hunk[E]) []E {
	present := func(pos, n int) []E { return i.Read(i.Object, pos, n) }
	return (&edits[E]{list: hunks, read: present}).whole(i.Object.Sequence().Len())
}

// Append appends n elements from a number on.
func (i *Elements[E]) Append(to []E, first, n int) ([]E, error) {
	for end := first + n; first < end; {
		if first < i.first || first >= i.first+len(i.list) {
			if err := i.load(first); err != nil {
				return nil, fmt.Errorf("read deleted content of %s: %w", i.rollback.state.history.Doc, err)
			}
		}
		part := i.list[first-i.first:]
		part = part[:min(len(part), end-first)]
		to = append(to, part...)
		first += len(part)
	}
	return to, nil
}

// load reads all elements that were inserted by the same commit as this one.
func (i *Elements[E]) load(element int) error {
	f := i.rollback
	seq := i.Object.Sequence()
	c, first, end := seq.Made(element)
	i.first, i.list = first, nil
	if c < 0 {
		i.loadBase(end)
		return nil
	}
	h := f.state.history
	byPath, err := f.insertionsOf(c)
	if err != nil {
		return err
	}
	ops := byPath[PathKey(i.names)]
	i.take(ops, math.MaxInt)
	if len(i.list) != end-first {
		// Some insertions were beyond the elements that the author can have seen, and were ignored: see ordered.do.
		i.take(ops, seq.KnownTo(c, h.Unseen(h.Graph.Prefix(c), h.Graph.Parents(nil, c))))
	}
	if len(i.list) != end-first {
		return fmt.Errorf("commit %s has inserted %d elements, not %d: %w", h.IDs[c], len(i.list), end-first, history.ErrInvalid)
	}
	return nil
}

// take lists the elements that a commit has inserted, if its author had seen known elements.
func (i *Elements[E]) take(insertions []commit.Op, known int) {
	i.list = nil
	for _, op := range insertions {
		if op.Pos-len(i.list) <= known {
			i.list = append(i.list, i.split(op)...)
		}
	}
}

// insertionsKeptMax is the number of commits whose insertions a rollback keeps.
const insertionsKeptMax = 128

// insertionsOf returns the insertions and replacements of commit c by PathKey. They are kept, since one commit may fill thousands of texts.
func (f *Rollback) insertionsOf(c int) (map[string][]commit.Op, error) {
	if byPath, ok := f.insertions[c]; ok {
		return byPath, nil
	}
	ops, err := f.from.Ops(c)
	if err != nil {
		return nil, err
	}

	byPath := make(map[string][]commit.Op)
	keys := make([]string, len(ops.Objects))
	for op := range ops.All() {
		if !op.Code.MakesElements() {
			continue
		}
		if keys[op.Object] == "" {
			keys[op.Object] = PathKey(NamesOf(ops.Objects, op.Object))
		}
		byPath[keys[op.Object]] = append(byPath[keys[op.Object]], op)
	}

	if f.insertions == nil || len(f.insertions) == insertionsKeptMax {
		f.insertions = make(map[int]map[string][]commit.Op)
	}
	f.insertions[c] = byPath
	return byPath, nil
}

// loadBase reads the n elements with which the history begins.
func (i *Elements[E]) loadBase(n int) {
	f := i.rollback
	if f.base == nil {
		f.base, _ = f.from.Origin()
	}
	i.list = i.Read(f.base.Descend(i.names), 0, n)
}
