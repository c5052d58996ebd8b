package absorb

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// A migration depends on nothing but the value. So one that has run on two blank documents has made the same content in
// both, and that is as good as a common ancestor.

// A template is the named migrations that precede the first edit of a document's users.
type template struct {
	commits  map[int]bool
	head     int             // the best of them, or 0
	names    map[string]bool // of the migrations
	paths    map[string]bool // of the objects that they and the commits before them have written
	isShared bool            // the other document has begun with it too
}

func (t template) has(n int) bool { return t.commits[n] }

// A stage is how far a document has come with a commit and its ancestors.
type stage int

const (
	blank stage = iota
	templated
	edited
)

// templateOf finds the template among the wanted migrations. other is the opening of the other document.
func templateOf(d *core.Doc, read *core.Reader, other opening, isWanted func(name string) bool) template {
	t := template{commits: make(map[int]bool), names: make(map[string]bool), paths: make(map[string]bool)}
	h := d.History
	if h.Compacted() {
		return t
	}

	stages := make([]stage, h.Count())
	var parents []int
	for n := 1; n < len(stages); n++ {
		parents = h.Graph.Parents(parents[:0], n)
		for _, parent := range parents {
			stages[n] = max(stages[n], stages[parent])
		}
		if stages[n] == edited || d.IsVoid(n) || !changesContent(read, n) {
			continue
		}

		m := read.Marker(n)
		name := strings.TrimPrefix(m, marker.Migration)
		switch {
		case marker.IsRepair(m):
			continue
		case marker.IsNamed(m) && m != marker.LineEnd && !receipt.IsAnyMerge(m) && isWanted(name):
			stages[n], t.commits[n], t.names[name] = templated, true, true
			if h.Beats(n, t.head) {
				t.head = n
			}
		case m != "" || stages[n] == templated || !other.excuses(read, n):
			stages[n] = edited
			continue
		}
		for path := range read.Edits(n) {
			t.paths[state.PathKey(path)] = true
		}
	}
	return t
}

// changesContent reports whether a commit writes anything but markers and the members' names.
func changesContent(read *core.Reader, n int) bool {
	for path := range read.Edits(n) {
		if path[0].Key != docitem.NamesKey {
			return !marker.IsIdle(read.Ops(n))
		}
	}
	return false
}

// An opening is the registers that a document's first commit with content has set, by their paths. An app writes its
// zero value there, which need not look like one.
type opening map[string]string

func openingOf(d *core.Doc, read *core.Reader) opening {
	o := make(opening)
	n := 1
	for n < d.History.Count() && !changesContent(read, n) {
		n++
	}
	if n == d.History.Count() || d.History.Compacted() {
		return o
	}
	for path, op := range read.Edits(n) {
		if op.Code == commit.OpSet {
			o[state.PathKey(path)] = string(op.Data)
		}
	}
	return o
}

// excuses reports whether a commit of the other document writes only zero values, and those of the opening.
func (o opening) excuses(read *core.Reader, n int) bool {
	for path, op := range read.Edits(n) {
		switch {
		case path[0].Key == docitem.NamesKey, op.Code == commit.OpMake, op.Code == commit.OpClear:
		case op.Code == commit.OpAdd && op.Delta == 0 && path[len(path)-1].Kind != commit.Set:
		case op.Code == commit.OpSet && (isBlank(string(op.Data)) || o[state.PathKey(path)] == string(op.Data)):
		default:
			return false
		}
	}
	return true
}

// findTemplates finds the page's template, and returns the twin's.
func (m *merging) findTemplates() (template, error) {
	page, read := m.tx.Doc(), m.twin.Reader()
	m.template = templateOf(page, m.read, openingOf(m.twin, read), func(string) bool { return true })
	theirs := templateOf(m.twin, read, openingOf(page, m.read), func(name string) bool { return m.template.names[name] || m.hasRun(name) })
	m.template.isShared = theirs.head > 0
	return theirs, read.Err
}

// addTemplate adds the twin's template to the base, as far as the page has it too. merged is the twin's version that
// the base has so far.
func (m *merging) addTemplate(theirs template, merged []int) error {
	if theirs.head == 0 || m.twin.History.Graph.Contains(merged, theirs.head) {
		return nil
	}

	defaults, err := m.contentAt([]int{theirs.head})
	m.base.version = append(slices.Clip(merged), theirs.head)
	m.base.defaults = make(map[string]value)
	for key, v := range defaults.values {
		if m.hasDefault(v.path) {
			m.base.values[key], m.base.defaults[key] = v, v
		}
	}
	return err
}

// hasDefault reports whether the page has got an object from the template. Its history may no longer tell, or it may have
// run the migration after an edit.
func (m *merging) hasDefault(path []state.Name) bool {
	switch page := m.tx.Doc(); {
	case path[0].Key == docitem.NamesKey:
		return false
	case m.template.head > 0:
		return m.template.paths[state.PathKey(path)]
	default:
		return page.History.Compacted() || page.State.Root.Descend(path) != nil
	}
}

// hasRun reports whether the page records a migration.
func (m *merging) hasRun(name string) bool {
	path := []state.Name{{Key: docitem.NamesKey, Kind: commit.Map}, {Key: docitem.MigratedPrefix + name, Kind: commit.Register}}
	return m.tx.Doc().State.Root.Descend(path).IsThere()
}

// sharesMigration reports whether both documents record one, which may be their template.
func (m *merging) sharesMigration(twin content) bool {
	for _, v := range twin.values {
		if len(v.path) != 2 || v.path[0].Key != docitem.NamesKey {
			continue
		}
		if name, ok := strings.CutPrefix(v.path[1].Key, docitem.MigratedPrefix); ok && m.hasRun(name) {
			return true
		}
	}
	return false
}
