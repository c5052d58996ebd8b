package rows

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// cacheSizeMax is how many bytes of records a view keeps for its searches, until it is current.
const cacheSizeMax = 4 << 20

// The names of the derived records. The index has the header and the chunks, and each page its rows.
func (t *table) headerName() string     { return "views/" + hex.EncodeToString([]byte(t.name)) }
func (t *table) chunkName(n int) string { return fmt.Sprintf("%s/%x", t.headerName(), n) }
func (t *table) recordName() string     { return "rows/" + hex.EncodeToString([]byte(t.name)) }

// encodeRecord returns the key and the value of each row, each after its length as a varint. It is nil for no rows.
func encodeRecord(rows []Row) (b []byte) {
	for _, row := range rows {
		b = append(binary.AppendUvarint(b, uint64(len(row.Key))), row.Key...)
		b = append(binary.AppendUvarint(b, uint64(len(row.Value))), row.Value...)
	}
	return b
}

// decodeRecord returns no rows for a malformed record, which is then computed again.
func decodeRecord(b []byte) (rows []Row) {
	for len(b) > 0 {
		var parts [2][]byte
		for i := range parts {
			size, n := binary.Uvarint(b)
			if n <= 0 || size > uint64(len(b)-n) {
				return nil
			}
			parts[i], b = slices.Clip(b[n:n+int(size)]), b[n+int(size):]
		}
		rows = append(rows, Row{parts[0], parts[1]})
	}
	return rows
}

// records are the rows of pages as a view sees them until it is current.
type records struct {
	table     *table
	cache     map[commit.ID][]Row
	cacheSize int
	unsaved   map[commit.ID][]Row
	size      int // of the unsaved ones, in bytes
}

func (r *records) get(ctx context.Context, page commit.ID) ([]Row, error) {
	if !r.table.feed.Has(page) { // its record is erased, or about to be
		return nil, nil
	}
	if rows, ok := r.unsaved[page]; ok {
		return rows, nil
	}
	if rows, ok := r.cache[page]; ok {
		return rows, nil
	}
	value, err := r.table.store.Derived(ctx, page, r.table.recordName())
	if err != nil {
		return nil, err
	}
	return r.keep(page, bytes.Clone(value)), nil // a datastore may hand out its own memory
}

// keep caches a page's record, and returns its rows.
func (r *records) keep(page commit.ID, value []byte) []Row {
	if r.cache == nil || r.cacheSize > cacheSizeMax {
		r.cache, r.cacheSize = make(map[commit.ID][]Row), 0
	}
	r.cache[page] = decodeRecord(value)
	r.cacheSize += len(page) + len(value)
	return r.cache[page]
}

// put replaces a page's old rows. Most edits leave them as they are.
func (r *records) put(page commit.ID, old, rows []Row) {
	value := encodeRecord(rows)
	if bytes.Equal(value, encodeRecord(old)) {
		return
	}
	if r.unsaved == nil {
		r.unsaved = make(map[commit.ID][]Row)
	}
	r.unsaved[page] = rows
	r.size += len(value)
}

func (r *records) isFull() bool { return r.size >= pageSizeMax }

// takeWrites returns the records that have changed since its last call.
func (r *records) takeWrites() (list []store.Derived) {
	for page, rows := range r.unsaved {
		value := encodeRecord(rows)
		list = append(list, store.Derived{Doc: page, Name: r.table.recordName(), Value: value})
		r.keep(page, value)
	}
	r.unsaved, r.size = nil, 0
	return list
}

// forget follows the last update and its read, so that no row stays in memory when its page is erased.
func (r *records) forget() { *r = records{table: r.table} }
