package repair

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// A stretch is a range of adjacent elements in the corrected text or list.
type stretch struct {
	sequence.Stretch
	index int // in the outline
}

// outline returns all elements that the text or list has ever had, in order.
func (c *correction) outline() []stretch {
	if c.stretches == nil {
		for i, s := range c.Outline(c.path) {
			c.stretches = append(c.stretches, stretch{s, i})
		}
	}
	return c.stretches
}

// wasShown reports whether the valid commits of a version show a stretch.
func (c *correction) wasShown(s *stretch, version []int) bool {
	has := func(n int) bool { return c.Graph.Contains(version, n) }
	if s.IsVoid || !has(s.Inserted) {
		return false
	}
	if s.Absences == nil {
		return !slices.ContainsFunc(s.Deleted, has)
	}

	counts := func(n int) bool { return n >= 0 && has(n) && !c.IsVoid(c.Graph.Heads(), n) }
	return !slices.ContainsFunc(s.Absences, func(a sequence.Absence) bool { return counts(a.From) && !counts(a.Until) })
}

// A passage is a range of the present elements of a text or list.
type passage struct{ start, end int }

// passages returns the shown elements that the wanted commits have inserted, in order.
func (c *correction) passages(wanted func(n int) bool) (list []passage) {
	for _, s := range c.outline() {
		switch last := len(list) - 1; {
		case !s.Shows() || !wanted(s.Inserted):
		case last >= 0 && list[last].end == s.Pos:
			list[last].end += s.N
		default:
			list = append(list, passage{s.Pos, s.Pos + s.N})
		}
	}
	return list
}

// An element is a code point or value that a changeset has inserted. It may be deleted.
type element struct {
	*stretch
	offset    int        // in the stretch
	data      string     // as in an operation
	insertion int        // its index in effect.inserted
	droppedBy *changeset // the plain edit for which a carry has removed it, or nil
}

// elementsOf returns the elements that a changeset has inserted, in the order of the text or list. It returns none if
// an insertion had an invalid position.
func (c *correction) elementsOf(m *changeset) (list []element) {
	var written []element
	for i, data := range m.on(c.path).inserted {
		for _, one := range splitElements(c.target.Kind, data) {
			written = append(written, element{data: one, insertion: i})
		}
	}

	// Elements are numbered in the order of their operations, so the numbers pair them with their data.
	var numbers []int
	for i, s := range c.outline() {
		for offset := 0; offset < s.N && m.has(s.Inserted); offset++ {
			list = append(list, element{stretch: &c.stretches[i], offset: offset})
			numbers = append(numbers, s.First+offset)
		}
	}
	if len(list) != len(written) {
		return nil
	}

	slices.Sort(numbers)
	for i, e := range list {
		k, _ := slices.BinarySearch(numbers, e.First+e.offset)
		list[i].data = written[k].data
		list[i].insertion = written[k].insertion
	}
	return list
}

// splitElements returns the data of each element of an insertion.
func splitElements(kind commit.Kind, data string) (list []string) {
	if kind == commit.Text {
		return strings.Split(data, "")
	}
	for _, v := range commit.Values([]byte(data)) {
		list = append(list, string(v))
	}
	return list
}

func dataOf(elements []element) string {
	var data strings.Builder
	for _, e := range elements {
		data.WriteString(e.data)
	}
	return data.String()
}

func (e element) number() int { return e.First + e.offset }

// start and end return the present positions before and after the element. They are equal unless it is shown.
func (e element) start() int { return e.Pos + min(e.offset, e.Width()) }
func (e element) end() int   { return e.Pos + min(e.offset+1, e.Width()) }

// adjacent splits elements into groups of neighbours in one stretch.
func adjacent(elements []element) (groups [][]element) {
	for len(elements) > 0 {
		first := elements[0]
		n := 1
		for n < len(elements) && elements[n].stretch == first.stretch && elements[n].offset == first.offset+n {
			n++
		}
		groups = append(groups, elements[:n])
		elements = elements[n:]
	}
	return groups
}

// A splicer edits the text or list from front to back, by the positions that it had before.
type splicer struct {
	doc   *Doc
	at    []Name
	shift int
}

func (c *correction) newSplicer() *splicer { return &splicer{doc: c.Doc, at: c.path} }

func (w *splicer) insert(pos, n int, data string) {
	w.doc.Add(w.at, commit.Op{Code: commit.OpInsert, Pos: pos + w.shift, Count: n, Data: []byte(data)})
	w.shift += n
}

// delete deletes those of the elements that are still shown.
func (w *splicer) delete(elements []element) {
	for _, group := range adjacent(elements) {
		if group[0].Shows() {
			w.doc.delete(w.at, group[0].start()+w.shift, len(group))
			w.shift -= len(group)
		}
	}
}

// restore inserts copies of the elements whose insertion is void, unless a valid edit has deleted them.
func (w *splicer) restore(elements []element) {
	for _, group := range adjacent(elements) {
		if first := group[0]; first.IsVoid && len(first.Deleted) == 0 {
			w.insert(first.start(), len(group), dataOf(group))
		}
	}
}
