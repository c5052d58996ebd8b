package badgerdb

import (
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
)

// A Reader reads a closed database from its files, as badger would after a start. Badger itself writes even to replay a
// log, so it would need a copy of the database. A Reader changes nothing, maps nothing and keeps no file open, and it
// verifies each block that it reads. Its methods are safe for concurrent use.
type Reader struct {
	dir    string
	tables []*tableFile
	logged []record // the logs' entries, in the order of compareRecords
	last   uint64
}

// A record is one version of a key.
type record struct {
	key []byte
	version
}

// compareRecords orders by key, and then puts the newest version first.
func compareRecords(a, b record) int {
	return cmp.Or(bytes.Compare(a.key, b.key), cmp.Compare(b.at, a.at))
}

// OpenReader opens the database of the options, with the checks of OpenMarked.
func OpenReader(o badger.Options, markPath string) (*Reader, error) {
	r, err := openReader(o, markPath)
	if err != nil {
		return nil, fmt.Errorf("open database %s: %w", o.Dir, explain(err))
	}
	return r, nil
}

// openReader checks the database's files against its high-water mark, and reads the write-ahead logs into memory, since
// their entries may be in no table yet.
func openReader(o badger.Options, markPath string) (*Reader, error) {
	found, err := inspect(o)
	if err != nil {
		return nil, err
	}
	if err := (&mark{path: markPath}).check(found); err != nil {
		return nil, err
	}

	r := &Reader{dir: o.Dir, tables: found.tables, last: found.last}
	logs, err := filesOf(o.Dir, logExt)
	if err != nil {
		return nil, err
	}
	for _, log := range logs {
		if err := replay(log, func(txn []record) { r.logged = append(r.logged, txn...) }); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(r.logged, compareRecords)
	return r, nil
}

// Last returns the number of the last transaction.
func (r *Reader) Last() uint64 { return r.last }

// Scan visits the entries whose keys have a prefix and are not below from, in order, while visit returns true.
func (r *Reader) Scan(prefix, from []byte, visit func(key, value []byte) bool) error {
	if bytes.Compare(from, prefix) < 0 {
		from = prefix
	}
	merged := r.cursorsAt(from)

	var previous []byte
	for len(merged) > 0 && bytes.HasPrefix(merged[0].head().key, prefix) {
		rec, ok, err := merged.next()
		if err != nil {
			return explain(err)
		}
		if !ok || bytes.Equal(rec.key, previous) {
			continue
		}
		previous = rec.key
		if rec.meta&metaDeleted != 0 {
			continue
		}

		value, err := r.valueOf(rec)
		if err != nil {
			return explain(err)
		}
		if !visit(rec.key, value) {
			break
		}
	}
	return nil
}

// Verify checks the checksums of all tables.
func (r *Reader) Verify() error {
	for _, t := range r.tables {
		if err := verifyTable(t.path); err != nil {
			return fmt.Errorf("check table %s: %w", t.path, err)
		}
	}
	return nil
}

// valueOf returns the value of a record. A large one lies in a value log, as an entry to which the record points:
//
//	log's number (u32) | entry's size (u32) | entry's offset (u32), in native order
func (r *Reader) valueOf(rec record) ([]byte, error) {
	if rec.meta&metaPointer == 0 {
		return rec.value, nil
	}
	const pointerSize = 12
	if len(rec.value) != pointerSize {
		return nil, fmt.Errorf("invalid pointer to a value: %w", ErrDamaged)
	}
	number := binary.NativeEndian.Uint32(rec.value)
	offset := int64(binary.NativeEndian.Uint32(rec.value[8:]))

	f, err := os.Open(filepath.Join(r.dir, fmt.Sprintf("%06d%s", number, valueLogExt)))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	log, err := newLogReader(f, offset)
	if err != nil {
		return nil, err
	}

	stored, err := log.entry()
	if errors.Is(err, errLogEnds) || (err == nil && !bytes.Equal(stored.key, rec.key)) {
		return nil, fmt.Errorf("%s has no intact value at offset %d: %w", f.Name(), offset, ErrDamaged)
	}
	return stored.value, err
}

// A cursor is a position in a table or in the logs.
type cursor struct {
	records []record // that were read, from the position on
	table   *tableFile
	spans   []span // that are still to be read
	from    []byte // lower keys are skipped
}

// head returns the record at the position. While that is unread, it returns one that sorts before it, so that a table is
// read only when a scan reaches it.
func (c *cursor) head() record {
	if len(c.records) > 0 {
		return c.records[0]
	}
	bound := c.spans[0].first
	if bytes.Compare(bound, c.from) < 0 {
		bound = c.from
	}
	return record{bound, version{at: ^uint64(0)}}
}

func (c *cursor) readSpan() error {
	s := c.spans[0]
	c.spans = c.spans[1:]
	return c.table.read(func(f *os.File) error {
		return s.versions(f, func(key, encoded []byte) {
			if bytes.Compare(y.ParseKey(key), c.from) < 0 {
				return
			}
			var v y.ValueStruct
			v.Decode(encoded)
			c.records = append(c.records, record{bytes.Clone(y.ParseKey(key)), version{y.ParseTs(key), v.Meta, v.Value}})
		})
	})
}

// cursors is a heap, by the cursors' heads.
type cursors []*cursor

func (r *Reader) cursorsAt(from []byte) cursors {
	var all cursors
	at, _ := slices.BinarySearchFunc(r.logged, from, func(rec record, key []byte) int { return bytes.Compare(rec.key, key) })
	if at < len(r.logged) {
		all = append(all, &cursor{records: r.logged[at:]})
	}
	for _, t := range r.tables {
		if bytes.Compare(t.last, from) >= 0 {
			all = append(all, &cursor{table: t, spans: t.spans[t.search(from):], from: from})
		}
	}
	heap.Init(&all)
	return all
}

// next advances the lowest cursor. It returns no record if that had to read first.
func (h *cursors) next() (rec record, ok bool, err error) {
	c := (*h)[0]
	if len(c.records) > 0 {
		rec, ok = c.records[0], true
		c.records = c.records[1:]
	} else if err := c.readSpan(); err != nil {
		return record{}, false, fmt.Errorf("read table %s: %w", c.table.path, err)
	}

	if len(c.records) == 0 && len(c.spans) == 0 {
		heap.Pop(h)
	} else {
		heap.Fix(h, 0)
	}
	return rec, ok, nil
}

func (h cursors) Len() int           { return len(h) }
func (h cursors) Less(i, j int) bool { return compareRecords(h[i].head(), h[j].head()) < 0 }
func (h cursors) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *cursors) Push(c any)        { *h = append(*h, c.(*cursor)) }

func (h *cursors) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
