package docvalue

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// Edit is an edited copy of a version, and the document that it is to be written to.
type Edit struct {
	Version []commit.ID
	Base    *Node // the root at Version
	Draft   *Node // the edited copy of Base
	Now     *Node // the root that the Tx edits

	// Undoable makes the deleted items of lists and trees keep their content, hidden. An undo then brings back the item
	// itself, with concurrent edits and cursors, instead of a copy.
	Undoable bool
	// Migration, unless it is "", names the migration that the edit is: see [crdt.Tx.Migrate].
	Migration string
	// Formats declares the formats of the texts that are assigned as a whole.
	Formats marks.Formats
}

// Write makes the edits that turn Base into Draft. Whatever has arrived since Version is treated as concurrent with
// them, and so is neither erased nor misplaced.
func (e Edit) Write(tx *crdt.Tx) (err error) {
	w := writer{tx: tx, version: e.Version, keys: tx.Keys, undoable: e.Undoable, formats: e.Formats}
	if e.Migration == "" {
		return w.root(e.Base, e.Draft, e.Now)
	}
	tx.Migrate(e.Migration, func() { err = w.root(e.Base, e.Draft, e.Now) })
	return err
}

// A writer edits one map of the document.
type writer struct {
	tx       *crdt.Tx
	version  []commit.ID
	keys     crdt.Keys
	path     []string
	formats  marks.Formats
	undoable bool
	replaces bool // a value of another kind is replaced, and not converted first: see convert
}

func (w writer) below(key string) writer {
	w.keys = w.keys.Map(key)
	w.path = append(slices.Clip(w.path), key)
	return w
}

// holdsItems reports whether the map's children are a collection's items.
func (w writer) holdsItems() bool {
	n := len(w.path)
	return n > 0 && collectionType(w.path[n-1]) != Absent && (n == 1 || collectionType(w.path[n-2]) == Absent) // else it is an ID
}

// root checks that the draft is a map, and then calls children.
func (w writer) root(base, draft, now *Node) error {
	if err := draft.Err(); err != nil {
		return err
	}
	if draft == nil || draft.kind != commit.Map {
		return fmt.Errorf("%w: a document must be an object, not %s", ErrValue, draft.Type())
	}
	return w.children(base, draft, now)
}

// children writes the differences between the maps base and draft. now is the map as the Tx has it, with the edits
// that have arrived since base. Any of the three may be nil.
func (w writer) children(base, draft, now *Node) error {
	differences := slices.Collect(ranked.Diff(base.below(), draft.below()))

	// Conversions come first, since the other edits apply to the converted values.
	unconverted := base
	for _, d := range differences {
		var err error
		if base, now, err = w.convert(d.Key.key, base, draft, now); err != nil {
			return err
		}
	}
	if base != unconverted {
		differences = slices.Collect(ranked.Diff(base.below(), draft.below()))
	}

	// Removals precede writes, because removing a key clears all its kinds, also one that the draft has put there.
	cleared := make(map[string]bool)
	for _, d := range differences {
		switch key := d.Key.key; {
		case crossesConversion(key, base, draft, now):
			return fmt.Errorf("%s has changed, and is converted between an array and a list: %w", describe(w.below(key).path), crdt.ErrMissing)
		case d.New != nil: // written below
		case d.Key.kind == commit.List && draft.first(key).HasOrder():
			array := w.keys.List(key) // the list under the same key stays
			array.Delete(0, array.Len())
		default:
			cleared[key] = w.remove(d.Key, d.Old, now.child(d.Key)) || cleared[key]
		}
	}

	// Write the new and the changed children. One whose key was just cleared is written as a whole.
	for _, d := range differences {
		is := now.child(d.Key)
		if cleared[d.Key.key] {
			d.Old, is = nil, nil
		}
		if d.New == nil {
			continue
		}

		if w.holdsItems() && isLive(d.Old) && !isLive(is) {
			continue // an item that was deleted meanwhile stays deleted
		}
		if w.holdsItems() && d.Old == nil && !isLive(d.New) && draft.register(d.Key.key, placeKey) != nil {
			continue // the copy of a collection omits deleted items
		}
		if w.holdsItems() && isLive(d.New) && !isLive(is) {
			w.keys.Remove(d.Key.key) // a new item shares nothing with a deleted one
			d.Old, is = nil, nil
		}

		if err := w.write(d.Key.key, d.Old, d.New, is); err != nil {
			return err
		}
	}
	return nil
}

// crossesConversion reports whether writing a list would erase an array's later edits, or the reverse: a write clears
// the other kinds under its key.
func crossesConversion(key string, base, draft, now *Node) bool {
	if base == now {
		return false
	}
	array, list := name{key, commit.List}, name{key, commit.Map}
	switch draft.first(key).Type() {
	case List, Tree:
		return now.child(array).Len() > 0 && !Equal(base.child(array), now.child(array))
	case Array:
		return now.child(list).HasOrder() && !Equal(base.child(list), now.child(list))
	}
	return false
}

func isLive(item *Node) bool { return item.child(name{liveKey, commit.Register}) != nil }

// remove removes as much of a child as the base had, so the edits that have arrived since survive. Only an item goes
// as a whole. It reports whether that has cleared the key.
func (w writer) remove(at name, base, now *Node) (cleared bool) {
	switch {
	case now == nil: // it is gone already
	case w.holdsItems() && w.undoable && collectionType(w.path[len(w.path)-1]) != Map:
		// Hide the item, and keep its content for an undo. A map cannot do so: the content would show again in an item
		// that is created concurrently under the same key.
		if isLive(base) {
			w.keys.Map(at.key).Register(liveKey).Clear()
		}
	case w.holdsItems() || Equal(base, now):
		w.keys.Remove(at.key)
		return true
	case at.kind == commit.Map:
		_ = w.below(at.key).children(base, nil, now) // only writes fail
	case at.kind == commit.Text:
		w.keys.Text(at.key).SpliceAt(w.version, crdt.Splice{Old: base.String()})
	case at.kind == commit.List:
		w.keys.List(at.key).SpliceAt(w.version, crdt.Splice{OldValues: base.Values()})
	case at.kind == commit.Counter:
		w.keys.Counter(at.key).Add(-base.value.(int64))
	case at.kind == commit.Set:
		for _, v := range base.Values() {
			w.keys.Members(at.key).Remove(v)
		}
	}
	return false
}

// write writes a new or changed child. base and now are nil or of draft's kind.
func (w writer) write(key string, base, draft, now *Node) error {
	if err := w.check(key, draft); err != nil {
		return fmt.Errorf("%s: %w", describe(append(slices.Clip(w.path), key)), err)
	}

	switch draft.kind {
	case commit.Map:
		// A map exists only through its children, unless Make keeps it.
		below := w.below(key)
		newCollection := base == nil && below.holdsItems()
		newlyEmpty := draft.below().Len() == 0 && (base == nil || base.below().Len() > 0)
		if newCollection || newlyEmpty {
			below.keys.Make()
		}
		return below.children(base, draft, now)
	case commit.Text:
		if editsMarks(base, draft) {
			return w.markedText(key, base, draft, now)
		}
		if base != now && base != nil && base.lineage.self == nil { // the base had it as a string
			w.keys.Text(key).Rebase(base.String(), draft.String())
		} else {
			w.sequence(w.keys.Text(key), base, draft, now)
		}
	case commit.List:
		if values, ok := replacements(base, draft); ok {
			w.keys.List(key).ReplaceAt(w.versionOf(base, now), values)
		} else {
			w.sequence(w.keys.List(key), base, draft, now)
		}
	case commit.Counter, commit.GrowCounter:
		w.counter(key, base, draft)
	case commit.Register:
		if !Equal(base, draft) {
			w.keys.Set(key, draft.value)
		}
	default: // a set or multi-value register that was copied from elsewhere
		w.keys.Remove(key)
		w.sequence(w.keys.List(key), nil, New(Array).WithValues(draft.Values()), nil)
	}
	return nil
}

func (w writer) check(key string, draft *Node) error {
	switch err := draft.Err(); {
	case err != nil:
		return err
	case len(key) > commit.KeyMax || !utf8.ValidString(key):
		return fmt.Errorf("%w: a key must be UTF-8 of at most %d bytes", limitError{}, commit.KeyMax)
	case isMarksKey(key):
		return fmt.Errorf("%w: the key is reserved for the formats of a text", ErrValue)
	case len(w.path) >= commit.DepthMax:
		return fmt.Errorf("%w: values nest at most %d levels deep, and a list, tree or map of items counts as three", ErrValue, commit.DepthMax)
	}
	return nil
}

// sequence is a text or list in a Tx.
type sequence interface {
	Make()
	SpliceAt(version []commit.ID, splices ...crdt.Splice)
}

func (w writer) sequence(s sequence, base, draft, now *Node) {
	list := splices(base, draft)
	if base != nil && len(list) == 0 {
		return
	}
	s.Make()
	s.SpliceAt(w.versionOf(base, now), list...)
}

// versionOf returns the version to which the positions in a text or list refer.
func (w writer) versionOf(base, now *Node) []commit.ID {
	if base == now {
		return nil // the positions hold, even if the version is compacted by now
	}
	return w.version
}

func (w writer) counter(key string, base, draft *Node) {
	was, _ := base.Scalar().(int64)
	sum := draft.value.(int64)
	counter := w.keys.Counter
	if draft.kind == commit.GrowCounter {
		counter = w.keys.GrowCounter
	}

	switch difference := sum - was; {
	case (difference > 0) != (sum > was): // it overflows
		// was is subtracted in halves, since -was may overflow too.
		counter(key).Add(sum)
		counter(key).Add(-(was / 2))
		counter(key).Add(-(was - was/2))
	case difference != 0 || base == nil:
		counter(key).Add(difference)
	}
}

// AppPath returns a path of package crdt as apps know it, without the keys that make up collections.
func AppPath(keys []string) (path []string) {
	for i := 0; i < len(keys); i++ {
		switch {
		case collectionType(keys[i]) == Absent:
			path = append(path, keys[i])
		case i+1 < len(keys):
			path, i = append(path, keys[i+1]), i+2
		}
	}
	return path
}

func describe(keys []string) string { return Describe(AppPath(keys)) }

// Describe returns a path for an error message.
func Describe(path []string) string { return fmt.Sprintf("%.200q", "/"+strings.Join(path, "/")) }
