// Package absorb merges the content of one document, the twin, into another, the page. They share no commit, so it
// compares contents and writes ordinary edits. docs/protocols/workspaces.md has the rules.
//
// Read absorb.go first. content.go reads the twin, receipt.go finds the part that the page has, tally.go does so for
// counters, and sequence.go merges texts and lists.
//
// Invariant: a merge removes from the page only zero values, and content that the twin has had and removed.
package absorb

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// merging is the state of one merge.
type merging struct {
	tx        *edit.Tx // of the page
	twin      *core.Doc
	record    *edit.Path // the page's map of receipts and tallies for this twin
	conflicts [][]string
}

// Into adds the edits that the document of tx lacks of a twin, and none if it lacks nothing. It returns the paths of the
// values that both have changed.
func Into(tx *edit.Tx, twin *core.Doc) (conflicts [][]string, _ error) {
	now, err := contentOf(twin)
	if err != nil {
		return nil, err
	}
	m := &merging{tx: tx, twin: twin, record: recordOf(tx, twin.ID)}
	number, last := m.lastReceipts()
	was, err := m.merged(last, now)
	if err != nil {
		return nil, err
	}

	tx.Marker = fmt.Sprintf("%s%s:%d:%x", marker.Migration, m.record.Name.Key, number, now.digest)
	all := maps.Clone(now.values)
	maps.Copy(all, was.values)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		m.object(tx.PathOf(all[key].path), was.values[key], now.values[key])
	}
	if was.digest != now.digest || len(tx.Edits) > 0 {
		m.writeReceipt(number, now.digest)
	}
	return m.conflicts, tx.Err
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
		m.counter(p, now.total)
	case commit.Register, commit.MultiRegister:
		m.register(p, was.data, now.data)
	case commit.Set:
		m.setDifference(p, commit.OpRemove, was.elements, now.elements)
		m.setDifference(p, commit.OpAdd, now.elements, was.elements)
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

// counter goes by the tally instead of the receipt, and so takes back what merges of different versions have added twice.
func (m *merging) counter(p *edit.Path, total state.Sum) {
	tally := m.tallyOf(p)
	for _, amount := range total.Minus(m.corrected(tally)).Parts() {
		if amount > 0 || (amount < 0 && p.Name.Kind == commit.Counter) {
			m.tx.Add(p, commit.Op{Code: commit.OpAdd, Delta: amount})
			m.tx.Add(tally, commit.Op{Code: commit.OpAdd, Delta: amount})
		}
	}
}

// register takes encoded values, of which "" is none.
func (m *merging) register(p *edit.Path, was, now string) {
	own := m.own(p).data
	if now == was || now == own {
		return
	}

	isUntouched := own == was || (isBlank(own) && isBlank(was))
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
