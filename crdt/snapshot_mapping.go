package crdt

import (
	"hash/crc32"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/namesort"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// kept reports whether the object holds state that a snapshot must keep.
func (o *object) kept() bool {
	if m, ok := o.content.(*mapping); ok {
		return len(o.made) > 0 || slices.ContainsFunc(m.children, (*object).kept)
	}
	return len(o.made) > 0 || !o.content.spent()
}

func (w *writer) object(o *object) {
	w.b = append(pack.AppendSized(w.b, o.name.key), byte(o.name.kind))
	w.dots(o.made, nil)
	o.content.encode(w)
}

// largeMin is the number of children from which a map is sorted as bytes.
const largeMin = 1 << 10

// mapping writes a map's objects in the order of their names.
func (w *writer) mapping(m *mapping) {
	if len(m.children) >= largeMin {
		w.largeMapping(m)
		return
	}
	list := slices.DeleteFunc(slices.Clone(m.children), func(o *object) bool { return !o.kept() })
	slices.SortFunc(list, func(a, b *object) int { return a.name.compare(b.name) })
	w.uint(len(list))
	for _, o := range list {
		w.object(o)
	}
}

// largeMapping encodes the objects in the order of memory and then sorts the bytes, which avoids most cache misses.
func (w *writer) largeMapping(m *mapping) {
	before, shared := w.b, ""
	w.b = make([]byte, 0, m.sizeHint())
	records := make([]namesort.Record, 0, len(m.children))
	for _, o := range m.children {
		if !o.kept() {
			continue
		}
		if len(records) == 0 {
			shared = o.name.key
		}
		shared = sharedPrefix(shared, o.name.key)
		first := len(w.b)
		w.object(o)
		records = append(records, namesort.Record{First: first, End: len(w.b)})
	}
	encoded := w.b
	w.b = slices.Grow(pack.AppendUint(before, len(records)), len(encoded)+crc32.Size)
	for _, r := range namesort.Sort(records, encoded, shared) {
		w.b = append(w.b, encoded[r.First:r.End]...)
	}
}

// sizeHint returns about the size of the children's encoding, if they are registers.
func (m *mapping) sizeHint() (size int) {
	const numbers = 9 // bytes of lengths, counts, the kind and a commit
	for _, o := range m.children {
		size += len(o.name.key) + numbers
		if r, ok := o.content.(*register); ok && r.live() {
			size += len(r.dots[0].value)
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
