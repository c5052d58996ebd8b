package state

import (
	"hash/crc32"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// The root is the last section of a snapshot. Numbers are unsigned varints unless noted:
//
//	root      the map's content: how many objects; of each: length of the key, key, kind, dots that made it, content
//	dots      how many; of each: commit, and of counters the zigzag delta, of registers and sets the value
//	content   of a map: as root; of counters and registers: dots; of a set: how many elements, of each its value and
//	          dots; of a text: the sequence, length, UTF-8; of a list: the sequence, how many values, those. A value is
//	          its length and its bytes
//
// Objects, elements and dots are in ascending order.

// writer writes the objects of a snapshot.
type writer struct{ *history.Writer }

// Write writes the root.
func (st *State) Write(w *history.Writer) { (&writer{w}).mapping(st.Root.Content.(*Map)) }

// dots writes dots. also, unless it is nil, writes the rest of each.
func (w *writer) dots(dots []Dot, also func(Dot)) {
	w.Uint(len(dots))
	if len(dots) > 1 {
		dots = slices.SortedStableFunc(slices.Values(dots), func(x, y Dot) int { return int(w.Number[x.Commit]) - int(w.Number[y.Commit]) })
	}
	for _, d := range dots {
		w.Uint(int(w.Number[d.Commit]))
		if also != nil {
			also(d)
		}
	}
}

// kept reports whether the object holds state that a snapshot must keep.
func (o *Object) kept() bool {
	if m, ok := o.Content.(*Map); ok {
		return len(o.Made) > 0 || m.packed != nil || slices.ContainsFunc(m.children, (*Object).kept)
	}
	return len(o.Made) > 0 || !o.Content.Spent()
}

func (w *writer) object(o *Object) {
	w.Data = append(pack.AppendSized(w.Data, o.Name.Key), byte(o.Name.Kind))
	w.dots(o.Made, nil)
	o.Content.encode(w)
}

// largeMin is the number of children from which a map is sorted as bytes.
const largeMin = 1 << 10

// mapping writes a map's objects in the order of their names.
func (w *writer) mapping(m *Map) {
	if m.packed != nil {
		w.packed(m.packed.content)
		return
	}
	if len(m.children) >= largeMin {
		w.largeMapping(m)
		return
	}
	list := slices.DeleteFunc(slices.Clone(m.children), func(o *Object) bool { return !o.kept() })
	slices.SortFunc(list, func(a, b *Object) int { return a.Name.Compare(b.Name) })
	w.Uint(len(list))
	for _, o := range list {
		w.object(o)
	}
}

// largeMapping encodes the objects in the order of memory and then sorts the bytes, which avoids most cache misses.
func (w *writer) largeMapping(m *Map) {
	before, shared := w.Data, ""
	w.Data = make([]byte, 0, m.sizeHint())
	records := make([]record, 0, len(m.children))
	for _, o := range m.children {
		if !o.kept() {
			continue
		}
		if len(records) == 0 {
			shared = o.Name.Key
		}
		shared = sharedPrefix(shared, o.Name.Key)
		first := len(w.Data)
		w.object(o)
		records = append(records, record{first: first, end: len(w.Data)})
	}
	encoded := w.Data
	w.Data = slices.Grow(pack.AppendUint(before, len(records)), len(encoded)+crc32.Size)
	for _, r := range sortRecords(records, encoded, shared) {
		w.Data = append(w.Data, encoded[r.first:r.end]...)
	}
}

// sizeHint returns about the size of the children's encoding, if they are registers or maps of those.
func (m *Map) sizeHint() (size int) {
	const numbers = 9 // bytes of lengths, counts, the kind and a commit
	if m.packed != nil {
		return len(m.packed.content)
	}
	for _, o := range m.children {
		size += len(o.Name.Key) + numbers
		if r, ok := o.Content.(*Register); ok && r.Live() {
			size += len(r.Dots[0].Value)
		} else if below, ok := o.Content.(*Map); ok {
			size += below.sizeHint()
		}
	}
	return size
}

func sharedPrefix(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}
