package state

import (
	"iter"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Most of a large document is small maps of registers that are never edited again, such as the messages of a chat. As
// objects they take eight times the memory of their encoding, and most of the time of a load. So a restored map of that
// shape stays encoded until its children are needed.

// Packed is the content of a map, encoded as in a snapshot. It has up to packedMax objects at all depths. Each is live,
// and is a register with one dot, or a map that at most one dot has made.
type Packed string

// packedMax bounds the cost of finding one object in a Packed, and of finding out that a map has another shape.
const packedMax = 64

// packedMap holds the children of a map that has not needed them yet.
type packedMap struct {
	owner   *Object
	content Packed
}

// noCommit stands for the dot of a map that exists only through its children.
const noCommit = -1

// packedObject is the encoding of a register, or of a map up to its content.
type packedObject struct {
	Name
	commit int    // of its dot, or noCommit
	value  string // of a register
}

func (x packedObject) append(b []byte) []byte {
	b = append(pack.AppendSized(b, x.Key), byte(x.Kind))
	switch {
	case x.Kind == commit.Register:
		return pack.AppendSized(pack.AppendUint(append(b, 0, 1), x.commit), x.value)
	case x.commit == noCommit:
		return append(b, 0)
	}
	return pack.AppendUint(append(b, 1), x.commit)
}

// An unpacker reads a Packed, which is valid.
type unpacker struct {
	data Packed
	at   int
}

func (u *unpacker) uint() (n int) {
	for shift := 0; ; shift += 7 {
		b := u.data[u.at]
		u.at++
		n |= int(b&0x7f) << shift
		if b < 0x80 {
			return n
		}
	}
}

func (u *unpacker) sized() string {
	size := u.uint()
	u.at += size
	return string(u.data[u.at-size : u.at])
}

// object reads the output of packedObject.append.
func (u *unpacker) object() packedObject {
	x := packedObject{Name: Name{u.sized(), commit.Kind(u.uint())}, commit: noCommit}
	if x.Kind == commit.Register {
		u.at++ // no dot has made it
	}
	if u.uint() > 0 {
		x.commit = u.uint()
	}
	if x.Kind == commit.Register {
		x.value = u.sized()
	}
	return x
}

// content reads the content of a map.
func (u *unpacker) content() Packed {
	first := u.at
	for left := u.uint(); left > 0; left-- {
		if u.object().Kind == commit.Map {
			left += u.uint()
		}
	}
	return u.data[first:u.at]
}

// fill reads the content of a map as its children.
func (u *unpacker) fill(parent *Object) {
	m := parent.Content.(*Map)
	m.children = make([]*Object, u.uint())
	for i := range m.children {
		x := u.object()
		o := NewObject(parent, x.Name)
		m.children[i] = o
		if r, ok := o.Content.(*Register); ok {
			r.Dots = append(r.Dots, Dot{Commit: x.commit, Value: x.value})
			continue
		}
		if x.commit != noCommit {
			o.Made = []Dot{{Commit: x.commit}}
		}
		u.fill(o)
	}
	m.reindex()
}

// All yields the children by key and kind, each with its encoding: a register's value, or a map's content.
func (p Packed) All() iter.Seq2[Name, string] {
	return func(yield func(Name, string) bool) {
		if p == "" {
			return
		}
		u := unpacker{data: p}
		for range u.uint() {
			x := u.object()
			if x.Kind == commit.Map {
				x.value = string(u.content())
			}
			if !yield(x.Name, x.value) {
				return
			}
		}
	}
}

// unpack turns packed children into objects. Their weight is counted already.
func (m *Map) unpack() {
	if p := m.packed; p != nil {
		m.packed = nil
		(&unpacker{data: p.content}).fill(p.owner)
	}
}

// peeked returns an object for reading. A packed map is copied, so that a walk of the document leaves it packed.
func (o *Object) peeked() *Object {
	m, ok := o.Content.(*Map)
	if !ok || m.packed == nil {
		return o
	}
	copied := newMap(o.Parent, o.Name)
	copied.Made = o.Made
	(&unpacker{data: m.packed.content}).fill(copied)
	return copied
}

func (m *Map) isPackable() bool { return m.packed != nil || m.roomAfter(packedMax) >= 0 }

// pack returns the content of a packable map.
func (m *Map) pack() Packed {
	if m.packed != nil {
		return m.packed.content
	}
	return Packed(m.appendPacked(make([]byte, 0, m.sizeHint())))
}

// roomAfter subtracts the objects below a map from room. The result is negative if a Packed cannot hold them.
func (m *Map) roomAfter(room int) int {
	room -= len(m.All())
	for i := 0; i < len(m.children) && room >= 0; i++ {
		switch o := m.children[i]; o.Name.Kind {
		case commit.Map:
			room = o.Content.(*Map).roomAfter(room)
		case commit.Register:
			if len(o.Content.(*Register).Dots) != 1 {
				return -1
			}
		default:
			return -1
		}
	}
	return room
}

// appendPacked encodes the content for readers, who do not need the dots that have made maps.
func (m *Map) appendPacked(b []byte) []byte {
	live := m.Sorted()
	b = pack.AppendUint(b, len(live))
	for _, o := range live {
		switch c := o.Content.(type) {
		case *Register:
			b = packedObject{o.Name, c.Dots[0].Commit, c.Dots[0].Value}.append(b)
		case *Map:
			b = c.appendPacked(packedObject{Name: o.Name, commit: noCommit}.append(b))
		}
	}
	return b
}

// packed writes a Packed with the snapshot's numbers of commits.
func (w *writer) packed(p Packed) {
	u := unpacker{data: p}
	w.Uint(u.uint())
	for u.at < len(p) {
		x := u.object()
		if x.commit != noCommit {
			x.commit = int(w.Number[x.commit])
		}
		w.Data = x.append(w.Data)
		if x.Kind == commit.Map {
			w.Uint(u.uint())
		}
	}
}

// packed gives a new map its content, if that is a valid Packed. Otherwise it reads nothing, and reports false.
func (r *restorer) packed(o *Object, depth int) bool {
	in := r.Reader.Reader
	start := *in
	objects := packedMax - r.roomAfter(packedMax, depth)
	size, err := start.Len()-in.Len(), in.Err()
	*in = start
	if err != nil || objects == 0 || objects > packedMax {
		return false
	}
	o.Content.(*Map).packed = &packedMap{o, Packed(in.Bytes(size))}
	o.weigh(objects * objectWeight)
	return true
}

// roomAfter is Map.roomAfter for the content that comes next. It makes the checks of restorer.mapping.
func (r *restorer) roomAfter(room, depth int) int {
	count := r.Count(1)
	room -= count
	if depth > commit.DepthMax {
		return -1
	}
	var last []byte
	for i := 0; i < count && room >= 0; i++ {
		key, kind, made := r.Sized(), commit.Kind(r.UpTo(int(LastKind))), r.Count(1)
		unsorted := i > 0 && string(key) <= string(last)
		if unsorted || !utf8.Valid(key) {
			return -1
		}
		last = key

		switch {
		case kind == commit.Register && made == 0 && r.Count(1) == 1:
			r.Commit()
			r.valueBytes()
		case kind == commit.Map && made == 1:
			r.Commit()
			room = r.roomAfter(room, depth+1)
		case kind == commit.Map && made == 0:
			before := room
			room = r.roomAfter(room, depth+1)
			if room == before {
				return -1 // it is not live
			}
		default:
			return -1
		}
	}
	return room
}
