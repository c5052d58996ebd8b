package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/rope"
)

// View returns the document as plain values: string for a text, int64 for a counter,
// map[string]any for a map, a register's value, and []any for a list, a multi-value register or
// a set (sorted by encoding). If a key holds several kinds, View shows the one with the lowest
// [commit.Kind].
func (d *Doc) View() map[string]any { return d.root.content.view(d.history).(map[string]any) }

// Get returns the part of View at path.
func (d *Doc) Get(path ...string) (v any, ok bool) {
	o := d.root
	for _, key := range path {
		m, isMap := o.content.(*mapping)
		if !isMap {
			return nil, false
		}
		o = m.first(key)
		if o == nil {
			return nil, false
		}
	}
	return o.content.view(d.history), true
}

// find returns the content of the object of a kind at a path, or nil.
func (d *Doc) find(kind commit.Kind, path []string) content {
	if o := d.object(kind, path); o != nil {
		return o.content
	}
	return nil
}

// object returns the object of a kind at a path of maps, or nil.
func (d *Doc) object(kind commit.Kind, path []string) *object {
	o := d.root
	for i, key := range path {
		n := name{key, commit.Map}
		if i == len(path)-1 {
			n.kind = kind
		}
		o = o.child(n)
	}
	return o
}

// Convert converts a position in the text at path between code points, UTF-8 bytes and UTF-16
// units (as in JavaScript). Without a text it returns 0.
func (d *Doc) Convert(pos int, from, to rope.Unit, path ...string) int {
	if t, ok := d.find(commit.Text, path).(*text); ok {
		return t.rope.Convert(pos, from, to)
	}
	return 0
}

// Dump encodes the state for tests and comparisons: the same commits give the same bytes. Edits
// must be sealed.
func (d *Doc) Dump() []byte {
	var b []byte
	for _, n := range d.history.byID(d.history.graph.Heads()) {
		b = append(b, d.history.ids[n][:]...)
	}
	for _, a := range sortedAuthors(d.Members()) {
		b = append(append(b, a[:]...), byte(d.Role(a)))
	}
	return d.root.content.dump(d.history, b)
}
