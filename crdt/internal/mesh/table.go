// Package mesh indexes a node's private documents by their members. These documents have no gossip topic, so the node
// itself must choose the peers to sync with. The package picks the neighbours that new commits are sent to (circle.go),
// compares all documents that two members share (compare.go), and schedules dials (dials.go). It has no clock, lock,
// disk or network. Read table.go first.
//
// Invariant: a result for a peer covers only documents of which that peer is a member.
package mesh

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Table holds the members and heads of documents.
type Table struct {
	self    commit.Author
	docs    map[commit.ID]*entry
	circles map[string]*Circle
	shared  map[commit.Author]int // the number of circles with each member
}

type entry struct {
	wire.Summary
	circle *Circle
}

// NewTable returns the empty table of a device.
func NewTable(self commit.Author) *Table {
	return &Table{self: self, docs: make(map[commit.ID]*entry), circles: make(map[string]*Circle), shared: make(map[commit.Author]int)}
}

// Summarize returns the summary of a document with these heads.
func Summarize(doc commit.ID, heads []commit.ID) wire.Summary {
	topic := wire.Topic(doc)
	h := sha256.New()
	h.Write(topic[:])
	for _, id := range slices.SortedFunc(slices.Values(heads), commit.ID.Compare) {
		h.Write(id[:])
	}
	return wire.Summary{Key: binary.BigEndian.Uint64(topic[:]), Print: wire.Digest(h.Sum(nil))}
}

// SetMembers adds a document, or replaces its members.
func (t *Table) SetMembers(doc commit.ID, m Members) {
	s := t.Summary(doc)
	m = m.without(t.self)
	key := m.key()
	if old := t.docs[doc]; old != nil && old.circle.key == key {
		return
	}
	t.Remove(doc)
	c := t.circles[key]
	if c == nil {
		c = newCircle(t.self, m, key)
		t.circles[key] = c
		for _, a := range m.Devices {
			t.shared[a]++
		}
	}
	t.docs[doc] = &entry{s, c}
	c.docs[doc] = t.docs[doc]
}

// SetSummary records the heads of a document that has members.
func (t *Table) SetSummary(doc commit.ID, s wire.Summary) {
	if e := t.docs[doc]; e != nil {
		e.Summary = s
	}
}

// Remove removes a document, if it is there.
func (t *Table) Remove(doc commit.ID) {
	e := t.docs[doc]
	if e == nil {
		return
	}
	delete(t.docs, doc)
	delete(e.circle.docs, doc)
	if len(e.circle.docs) > 0 {
		return
	}
	delete(t.circles, e.circle.key)
	for _, a := range e.circle.Devices {
		t.shared[a]--
		if t.shared[a] == 0 {
			delete(t.shared, a)
		}
	}
}

// Len returns the number of documents.
func (t *Table) Len() int { return len(t.docs) }

// Summary returns the summary of a document, or zero.
func (t *Table) Summary(doc commit.ID) wire.Summary {
	if e := t.docs[doc]; e != nil {
		return e.Summary
	}
	return wire.Summary{}
}

// Circle returns the other members of a document, or nil if it is not in the table.
func (t *Table) Circle(doc commit.ID) *Circle {
	if e := t.docs[doc]; e != nil {
		return e.circle
	}
	return nil
}

// Knows reports whether a device is a member of any document.
func (t *Table) Knows(a commit.Author) bool { return t.shared[a] > 0 }

// Together reports whether two devices are members of the same document.
func (t *Table) Together(a, b commit.Author) bool {
	for c := range t.circlesOf(a) {
		if c.Has(b) {
			return true
		}
	}
	return false
}

// Fellows returns those of some devices that are members of a document together with a given one, sorted.
func (t *Table) Fellows(of commit.Author, devices []commit.Author) []commit.Author {
	circles := slices.Collect(t.circlesOf(of))
	fellows := slices.SortedFunc(slices.Values(devices), compare)
	return slices.DeleteFunc(fellows, func(a commit.Author) bool {
		return !slices.ContainsFunc(circles, func(c *Circle) bool { return c.Has(a) })
	})
}

// Neighbours returns the neighbours in all circles: see Circle.Neighbours.
func (t *Table) Neighbours(usable func(commit.Author) bool) map[commit.Author]bool {
	all := make(map[commit.Author]bool)
	for _, c := range t.circles {
		for _, a := range c.Neighbours(usable) {
			all[a] = true
		}
	}
	return all
}

func (t *Table) circlesOf(a commit.Author) iter.Seq[*Circle] {
	return func(yield func(*Circle) bool) {
		if !t.Knows(a) {
			return
		}
		for _, c := range t.circles {
			if c.Has(a) && !yield(c) {
				return
			}
		}
	}
}

// common yields the documents of which a device is a member.
func (t *Table) common(a commit.Author) iter.Seq2[commit.ID, *entry] {
	return func(yield func(commit.ID, *entry) bool) {
		for c := range t.circlesOf(a) {
			for id, e := range c.docs {
				if !yield(id, e) {
					return
				}
			}
		}
	}
}
