package crdt

import (
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Keys edits a map and returns editors for the objects under its keys.
//
// A key holds one kind at a time. A write (Set, Insert, Add, Make) replaces the other kinds under its key and the keys
// above, so readers see the written value. Reading, deleting and removing elements replace nothing.
type Keys struct {
	tx *Tx
	at *path
}

func (m Keys) child(key string, k commit.Kind) *path { return m.tx.path(m.at, name{key, k}) }

// Map returns the map under key.
func (m Keys) Map(key string) Keys { return Keys{m.tx, m.child(key, commit.Map)} }

// Text returns the text under key.
func (m Keys) Text(key string) Text { return Text{m.tx, m.child(key, commit.Text)} }

// List returns the list under key.
func (m Keys) List(key string) List { return List{m.tx, m.child(key, commit.List)} }

// Counter returns the counter under key.
func (m Keys) Counter(key string) Counter { return Counter{m.tx, m.child(key, commit.Counter)} }

// GrowCounter returns the grow-only counter under key.
func (m Keys) GrowCounter(key string) Counter { return Counter{m.tx, m.child(key, commit.GrowCounter)} }

// MultiRegister returns the multi-value register under key, which keeps all concurrent values.
func (m Keys) MultiRegister(key string) Register {
	return Register{tx: m.tx, at: m.child(key, commit.MultiRegister)}
}

// Register returns the single-value register under key.
func (m Keys) Register(key string) Register {
	return Register{tx: m.tx, at: m.child(key, commit.Register)}
}

// Members returns the set under key.
func (m Keys) Members(key string) Set { return Set{m.tx, m.child(key, commit.Set)} }

// Set sets the register under key to nil, a bool, int, int64, float64, string or []byte; in a
// private document also to a [commit.Blob].
func (m Keys) Set(key string, v any) { m.Register(key).Set(v) }

// Make creates the map, even if it stays empty.
func (m Keys) Make() {
	if m.at != nil { // the document is there
		m.tx.replace(m.at)
		m.tx.add(m.at, commit.Op{Code: commit.OpMake})
	}
}

// Remove removes everything under key. Concurrent changes to it survive.
func (m Keys) Remove(key string) {
	if m.tx.detached() {
		return
	}
	o := m.tx.find(m.at)
	for k := commit.Map; k <= commit.Set; k++ {
		n := name{key, k}
		p := (*m.tx.below(m.at))[n]
		edited := p != nil && p.edited
		if edited || (o != nil && o.content.(*mapping).get(n) != nil) {
			m.tx.clear(m.child(key, k))
		}
	}
}

// Text edits a text. Positions count Unicode code points.
type Text struct {
	tx *Tx
	at *path
}

// Len returns the number of code points.
func (t Text) Len() int { return t.at.known().length }

// Before returns the text as it was before the Tx.
func (t Text) Before() string {
	if o := t.tx.find(t.at); o != nil {
		return o.content.(*text).rope.String()
	}
	return ""
}

// Make keeps the text in the document while it is empty, until it is removed.
func (t Text) Make() { t.tx.keep(t.at) }

// Insert inserts s, which must be valid UTF-8, at position pos.
func (t Text) Insert(pos int, s string) {
	if !utf8.ValidString(s) {
		t.tx.fail("insert in %q: the text is not valid UTF-8: %w", t.at.known().name.key, commit.ErrMalformed)
		return
	}
	if s != "" {
		t.tx.replace(t.at)
	}
	t.tx.insert(t.at, pos, utf8.RuneCountInString(s), []byte(s))
}

// Delete deletes n code points starting at pos.
func (t Text) Delete(pos, n int) { t.tx.delete(t.at, pos, n) }

// List edits a list of values.
type List struct {
	tx *Tx
	at *path
}

// Len returns the number of values.
func (l List) Len() int { return l.at.known().length }

// Make keeps the list in the document while it is empty, until it is removed.
func (l List) Make() { l.tx.keep(l.at) }

// Insert inserts values at position pos.
func (l List) Insert(pos int, values ...any) {
	var data []byte
	for _, v := range values {
		var err error
		if data, err = commit.AppendValue(data, v); err != nil {
			l.tx.fail("%w", err)
			return
		}
	}
	if len(values) > 0 {
		l.tx.replace(l.at)
	}
	l.tx.insert(l.at, pos, len(values), data)
}

// Delete deletes n values starting at pos.
func (l List) Delete(pos, n int) { l.tx.delete(l.at, pos, n) }

// Counter edits a counter.
type Counter struct {
	tx *Tx
	at *path
}

// Add adds n, which must not be negative for a grow-only counter. The sum is exact; if it
// overflows, readers see the nearest int64.
func (c Counter) Add(n int64) {
	if n < 0 && c.at.known().name.kind == commit.GrowCounter {
		c.tx.fail("add %d to grow-only counter %q: %w", n, c.at.name.key, commit.ErrMalformed)
	}
	c.tx.replace(c.at)
	c.tx.add(c.at, commit.Op{Code: commit.OpAdd, Delta: n})
}

// Register edits a register.
type Register struct {
	tx     *Tx
	at     *path
	beside bool // it shares its keys with other kinds: see Tx.Field
}

// Set sets the value, which has one of the types that [Keys.Set] takes.
func (r Register) Set(v any) {
	if !r.beside {
		r.tx.replace(r.at)
	}
	r.tx.put(r.at, commit.OpSet, v)
}

// Clear removes the value, but no other kind under the same key. A concurrent Set survives.
func (r Register) Clear() { r.tx.clear(r.at) }

// Set edits a set of values.
type Set struct {
	tx *Tx
	at *path
}

// Add adds a value. It wins over a concurrent Remove.
func (s Set) Add(v any) {
	s.tx.replace(s.at)
	s.tx.put(s.at, commit.OpAdd, v)
}

// Remove removes a value.
func (s Set) Remove(v any) { s.tx.put(s.at, commit.OpRemove, v) }
