package state

import (
	"hash/maphash"
	"math/bits"
	"slices"
)

// A map of a million keys does not fit in the processor's caches, so its cost is that of its random accesses. A Go map
// would make one for each kind that a key may have, and more whenever the collector or a snapshot visits its objects. So
// children are a slice, in about the order of their allocation, and a table without pointers finds them by key.

// scanMax is the number of children up to which a map has no index.
const scanMax = 8

// index is a hash table with linear probing, at most half full. All kinds of one key have the same hash.
type index struct {
	seed  maphash.Seed // random, since peers choose the keys
	slots []slot       // a power of two
}

// slot is a key's hash, and its object's position among the children plus one. The zero slot is empty.
type slot struct{ hash, at uint32 }

func (x *index) hash(key string) uint32 { return uint32(maphash.String(x.seed, key)) }

func (x *index) mask() uint32 { return uint32(len(x.slots) - 1) }

func (x *index) insert(s slot) {
	i := s.hash & x.mask()
	for x.slots[i].at != 0 {
		i = (i + 1) & x.mask()
	}
	x.slots[i] = s
}

// fill replaces the table by one that holds these slots and has room for n.
func (x *index) fill(slots []slot, n int) {
	x.slots = make([]slot, 2<<bits.Len(uint(n)))
	for _, s := range slots {
		if s.at != 0 {
			x.insert(s)
		}
	}
}

// slotOf returns the slot of the child at a position.
func (x *index) slotOf(key string, at int) uint32 {
	i := x.hash(key) & x.mask()
	for x.slots[i].at != uint32(at+1) {
		i = (i + 1) & x.mask()
	}
	return i
}

// delete empties a slot, and moves back those that probing would no longer reach.
func (x *index) delete(hole uint32) {
	for i := (hole + 1) & x.mask(); x.slots[i].at != 0; i = (i + 1) & x.mask() {
		if (i-x.slots[i].hash)&x.mask() >= (i-hole)&x.mask() {
			x.slots[hole], hole = x.slots[i], i
		}
	}
	x.slots[hole] = slot{}
}

// position returns the place of a child among the children, or -1.
func (m *Map) position(n Name) int {
	m.unpack()
	x := m.index
	if x == nil {
		return slices.IndexFunc(m.children, func(o *Object) bool { return o.Name.Kind == n.Kind && o.Name.Key == n.Key })
	}
	hash := x.hash(n.Key)
	for i := hash & x.mask(); x.slots[i].at != 0; i = (i + 1) & x.mask() {
		if s := x.slots[i]; s.hash == hash && m.children[s.at-1].Name == n {
			return int(s.at - 1)
		}
	}
	return -1
}

// Get returns the child with this name, or nil.
func (m *Map) Get(n Name) *Object {
	if at := m.position(n); at >= 0 {
		return m.children[at]
	}
	return nil
}

// add adds a child whose name is new.
func (m *Map) add(o *Object) {
	m.children = append(m.children, o)
	x, n := m.index, len(m.children)
	if x == nil {
		m.reindex()
		return
	}
	if 2*n > len(x.slots) {
		x.fill(x.slots, n)
	}
	x.insert(slot{x.hash(o.Name.Key), uint32(n)})
}

// reindex makes the index anew. Hashing all keys first lets the processor overlap the accesses to the table.
func (m *Map) reindex() {
	m.index = nil
	if len(m.children) <= scanMax {
		return
	}
	m.index = &index{seed: maphash.MakeSeed()}
	slots := make([]slot, len(m.children))
	for i, o := range m.children {
		slots[i] = slot{m.index.hash(o.Name.Key), uint32(i + 1)}
	}
	m.index.fill(slots, len(slots))
}

// remove removes the child at a position, which the last child then takes.
func (m *Map) remove(at int) {
	last := len(m.children) - 1
	if x := m.index; x != nil {
		x.delete(x.slotOf(m.children[at].Name.Key, at))
		if at != last {
			x.slots[x.slotOf(m.children[last].Name.Key, last)].at = uint32(at + 1)
		}
	}
	m.children[at], m.children[last] = m.children[last], nil
	m.children = m.children[:last]
	if cap(m.children) > scanMax*(last+1) {
		m.children = slices.Clone(m.children)
		m.reindex()
	}
}

// Probes returns the number of slots that finding each child once visits. It measures the quality of the index.
func (m *Map) Probes() (n int) {
	x := m.index
	if x == nil {
		return 0
	}
	for i, s := range x.slots {
		if s.at != 0 {
			n += int((uint32(i)-s.hash)&x.mask()) + 1
		}
	}
	return n
}
