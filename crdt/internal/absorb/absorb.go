// Package absorb merges the content of one document, the twin, into another, the page. They share no commit, so it
// compares contents and writes ordinary edits. docs/protocols/workspaces.md has the rules.
//
// Read absorb.go first. content.go reads the twin, and omit.go leaves out what another twin has brought too. base.go finds
// the part that the page has, template.go the part that both began with, and tally.go does so for counters, with grow.go
// for grow-only ones. sequence.go merges texts and lists, where passage.go finds them. lost.go settles what lost merges
// have left.
//
// Invariant: a merge removes from the page only zero values, and content that the twin has had and removed, or that the page has twice.
package absorb

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// merging is the state of one merge.
type merging struct {
	tx        *edit.Tx // of the page
	twin      *core.Doc
	read      *core.Reader   // of the page
	record    receipt.Record // of the page's merges of the twin
	template  template       // of the page
	base      base
	unsettled unsettled
	rivals    map[string]bool // see rivalMerges
	conflicts [][]string
}

// Into adds the edits that the document of tx lacks of a twin, and none if it lacks nothing. It returns the paths of the
// values that both have changed.
func Into(tx *edit.Tx, twin *core.Doc) (conflicts [][]string, _ error) {
	page := tx.Doc()
	omitted := omissions(page, twin)
	now, err := contentOf(twin, omitted)
	if err != nil {
		return nil, err
	}
	m := &merging{tx: tx, twin: twin, read: page.Reader(), record: receipt.Read(page.State.Root, page.ID, twin.ID.String())}
	m.unsettled, m.rivals = m.findUnsettled(), m.rivalMerges()
	if err := m.findBase(now); err != nil {
		return nil, err
	}

	r := m.receiptFor(now, omitted)
	tx.Marker = m.record.Marker(r.Key)
	all := m.leftovers()
	maps.Copy(all, m.base.values)
	maps.Copy(all, now.values)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		m.object(tx.PathOf(all[key].path), m.base.values[key], now.values[key])
	}
	for _, lost := range m.record.Pending(page.ID) { // a correction deletes its insertions
		tx.Put(tx.PathOf(m.record.WithdrawalOf(lost.Key)), commit.OpSet, true)
	}
	if m.base.digest != now.digest || len(tx.Edits) > 0 {
		m.write(r)
	}
	return m.conflicts, cmp.Or(m.read.Err, tx.Err)
}

// receiptFor returns the receipt of this merge. Its key differs from that of every other merge, also of an equal one.
func (m *merging) receiptFor(now content, omitted []receipt.Key) receipt.Receipt {
	page, h := m.tx.Doc(), m.twin.History
	r := receipt.Receipt{
		Parent:  m.record.Latest().Key,
		Page:    receipt.Key(page.ID[:]),
		Omitted: omitted,
		Digest:  now.digest,
		Gen:     uint64(slices.Max(h.Gens)),
		Heads:   h.Named(m.twin.Rules.Tips()),
	}
	sum := sha256.Sum256(fmt.Append(r.Encode(), page.Author, page.History.Named(page.Rules.Tips())))
	r.Key = receipt.Key(sum[:])
	return r
}

// write also clears the next number, which is left over if this merge replaces a void one.
func (m *merging) write(r receipt.Receipt) {
	record := m.tx.PathOf(m.record.Path())
	numbered := m.tx.Path(record, state.Name{Key: strconv.Itoa(m.record.Free), Kind: commit.Register})
	m.tx.Add(m.tx.PathOf(m.record.PathOf(r.Key)), commit.Op{Code: commit.OpSet, Data: r.Encode()})
	m.tx.Add(numbered, commit.Op{Code: commit.OpSet, Data: r.EncodeNumbered()})
	m.tx.Remove(record, strconv.Itoa(m.record.Free+1))
}

// markerOf returns the marker of a commit, or "" if that is compacted or still open.
func markerOf(d *core.Doc, read *core.Reader, n int) string {
	if n <= 0 || n >= d.History.Count() {
		return ""
	}
	return read.Marker(n)
}

func (m *merging) markerOf(n int) string { return markerOf(m.tx.Doc(), m.read, n) }

func (m *merging) isMerge(n int) bool { return m.record.IsMerge(m.markerOf(n)) }

func (m *merging) hasLost(n int) bool {
	_, lost := m.record.Loser(m.markerOf(n))
	return lost
}

// isWrittenBy reports whether a register of the page has only values of the wanted commits.
func isWrittenBy(o *state.Object, wanted func(n int) bool) bool {
	if o == nil {
		return false
	}
	r, ok := o.Content.(*state.Register)
	return ok && r.Live() && !slices.ContainsFunc(r.Dots, func(d state.Dot) bool { return !wanted(d.Commit) })
}

// leftovers returns the objects that merges have written, if the base may not know all of them.
func (m *merging) leftovers() map[string]value {
	found := make(map[string]value)
	for key, edits := range m.unsettled.edits {
		if path := edits[0].path; path[len(path)-1].Kind == commit.Set {
			found[key] = value{path: path}
		}
	}
	if !m.base.overwrites {
		return found
	}
	m.tx.Doc().State.Root.Walk(func(o *state.Object) {
		isMerged := isWrittenBy(o, m.isMerge) || slices.ContainsFunc(addersOf(o), m.isMerge)
		if !isMerged || o.Parent.Name.HoldsMarks() {
			return
		}
		if path := o.Names(); path[0].Key != docitem.NamesKey {
			found[state.PathKey(path)] = value{path: path}
		}
	})
	return found
}

// object makes the twin's change of one object in the page.
func (m *merging) object(p *edit.Path, was, now value) {
	if now.made && !was.made {
		m.tx.Add(p, commit.Op{Code: commit.OpMake})
	}

	switch p.Name.Kind {
	case commit.Text:
		m.text(p, was, now)
	case commit.List:
		m.list(p, was.elements, now.elements)
	case commit.Counter, commit.GrowCounter:
		m.counter(p, was.total, now.total)
	case commit.Register, commit.MultiRegister:
		m.register(p, was.data, now.data)
	case commit.Set:
		m.setDifference(p, commit.OpRemove, was.elements, now.elements)
		m.setDifference(p, commit.OpAdd, now.elements, was.elements)
		m.settleSet(p, now.elements)
	}
}

// own returns the page's value before the merge.
func (m *merging) own(p *edit.Path) value { return valueOf(m.tx.Doc().History, m.tx.Find(p)) }

func (m *merging) noteConflict(p *edit.Path) {
	var keys []string
	for _, name := range p.Names() {
		keys = append(keys, name.Key)
	}
	if keys[0] != docitem.NamesKey {
		m.conflicts = append(m.conflicts, keys)
	}
}

// register takes encoded values, of which "" is none.
func (m *merging) register(p *edit.Path, was, now string) {
	own := m.own(p).data
	if now == own {
		return
	}
	if own == "" && m.unsettled.hasCleared(p) {
		was = ""
	}
	isMerged := isWrittenBy(m.tx.Find(p), m.isMerge)
	isOutdated := isMerged && m.base.overwrites
	if now == was && !isOutdated {
		return
	}

	isDefault := isWrittenBy(m.tx.Find(p), m.template.has) && (!isBlank(now) || !isBlank(was))
	isUntouched := own == was || (isBlank(own) && isBlank(was)) || isMerged || isDefault
	switch {
	case isUntouched && now == "":
		m.tx.Clear(p)
	case isUntouched:
		m.tx.Add(p, commit.Op{Code: commit.OpSet, Data: []byte(now)})
	case !isBlank(now):
		m.noteConflict(p)
	}
}

// zeroTime is how an app stores the zero time.Time.
const zeroTime = "0001-01-01T00:00:00Z"

// isBlank reports whether a register has no value or a zero one. An app writes those into each new document, so they are
// nobody's edit.
func isBlank(encoded string) bool {
	if encoded == "" {
		return true
	}
	v := commit.Value([]byte(encoded))
	if data, ok := v.([]byte); ok {
		return len(data) == 0
	}
	return v == nil || v == zeroTime || reflect.ValueOf(v).IsZero()
}

// setDifference makes an operation for each of some elements that a sorted list lacks.
func (m *merging) setDifference(p *edit.Path, code commit.Code, elements, except []string) {
	for _, element := range elements {
		if _, found := slices.BinarySearch(except, element); !found {
			m.tx.Add(p, commit.Op{Code: code, Data: []byte(element)})
		}
	}
}
