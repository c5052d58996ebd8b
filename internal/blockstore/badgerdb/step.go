package badgerdb

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/p2pnode/p2pnode/internal/blockstore/mapped"
)

// A step is one merge of tables. If badger cannot write one of the new tables, it still deletes the old ones and
// reports success. The keys of the missing table then lie in a gap between the other new tables, so a step compares
// these gaps with the old tables, which it keeps open.
type step struct {
	db      *badger.DB
	txn     *badger.Txn
	old     *badger.Iterator
	tables  []badger.TableInfo // before the merge
	levels  []badger.LevelInfo // before the merge
	checked chan struct{}      // closed once the result is known
}

// Confirm must follow a read of a database that OpenLazy has opened, and precede the use of its result. It returns
// ErrDamaged if a compaction has lost a table, since a key may then seem absent or have an earlier value.
func Confirm(db *badger.DB) error {
	c := &watchOf(db).compactor
	if s := c.step.Load(); s != nil && s.isVisible() {
		<-s.checked
	}
	if err := c.loss.Load(); err != nil {
		return *err
	}
	return nil
}

// beginStep precedes a merge.
func (c *compactor) beginStep(db *badger.DB) {
	txn := db.NewTransaction(false)
	old := txn.NewIterator(badger.IteratorOptions{})
	c.step.Store(&step{db: db, txn: txn, old: old, tables: db.Tables(), levels: db.Levels(), checked: make(chan struct{})})
}

// endStep follows a merge, if there was one, and returns ErrDamaged unless it is proven to have lost nothing.
func (c *compactor) endStep() error {
	s := c.step.Load()
	if s == nil {
		return nil
	}
	defer close(s.checked)
	defer c.step.Store(nil)
	err := mapped.Guard(s.check)
	if err != nil {
		err = fmt.Errorf("check merged tables: %w: %w", err, ErrDamaged)
		c.loss.Store(&err)
		watchOf(s.db).damage.CompareAndSwap(nil, &err)
	}
	return err
}

// isVisible reports whether readers may see the result of the merge. A flush only adds to level 0.
func (s *step) isVisible() bool {
	now := s.db.Levels()
	sameTables := func(a, b badger.LevelInfo) bool { return a.NumTables == b.NumTables && a.Size == b.Size }
	return now[0].NumTables < s.levels[0].NumTables || !slices.EqualFunc(now[1:], s.levels[1:], sameTables)
}

func (s *step) check() error {
	defer s.txn.Discard()
	defer s.old.Close()
	merged := s.txn.NewIterator(badger.IteratorOptions{})
	defer merged.Close()
	w := watchOf(s.db)
	for _, gap := range gaps(s.tables, s.db.Tables()) {
		if err := w.verify(w.tables, gap); err != nil {
			return err
		}
		if err := compareKeys(s.old, merged, gap); err != nil {
			return err
		}
	}
	return nil
}

// gaps returns the ranges that lie within the tables that a merge has removed, and outside those that it has added.
func gaps(before, after []badger.TableInfo) []keyRange {
	removed := without(before, after)
	if len(removed) == 0 {
		return nil
	}
	added := slices.DeleteFunc(without(after, before), func(t badger.TableInfo) bool { return t.Level == 0 })
	byLeft := func(a, b badger.TableInfo) int { return y.CompareKeys(a.Left, b.Left) }
	byRight := func(a, b badger.TableInfo) int { return y.CompareKeys(a.Right, b.Right) }
	slices.SortFunc(added, byLeft)
	var list []keyRange
	from := y.ParseKey(slices.MinFunc(removed, byLeft).Left)
	for _, t := range added {
		list = append(list, keyRange{from: from, to: y.ParseKey(t.Left)})
		from = y.ParseKey(t.Right)
	}
	return append(list, keyRange{from: from, to: y.ParseKey(slices.MaxFunc(removed, byRight).Right)})
}

// without returns those of the tables that are not among the others.
func without(tables, others []badger.TableInfo) []badger.TableInfo {
	ids := make(map[uint64]bool, len(others))
	for _, t := range others {
		ids[t.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(tables), func(t badger.TableInfo) bool { return ids[t.ID] })
}

// compareKeys fails unless both iterators have the same versions of the same keys in a range.
func compareKeys(old, merged *badger.Iterator, keys keyRange) error {
	current := func(it *badger.Iterator) (key []byte, version uint64) {
		if !it.Valid() || keys.endsBefore(it.Item().Key()) {
			return nil, 0
		}
		return it.Item().Key(), it.Item().Version()
	}
	old.Seek(keys.from)
	merged.Seek(keys.from)
	for {
		oldKey, oldVersion := current(old)
		key, version := current(merged)
		if !bytes.Equal(key, oldKey) || version != oldVersion {
			return fmt.Errorf("a table with keys between %x and %x was not written", keys.from, keys.to)
		}
		if key == nil {
			return nil
		}
		old.Next()
		merged.Next()
	}
}
