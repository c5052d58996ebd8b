package inplace

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
)

// The state has a record for each file, written before its references and deleted after them.
//
//	/inplace/files/ID       fileRecord as JSON
//	/inplace/refs/ID/CID    offset (8) | size (4) | sum (16) | length of head (1) | head | tail
const (
	filesPrefix  = "/inplace/files/"
	refsPrefix   = "/inplace/refs/"
	refFixedSize = 8 + 4 + 16 + 1
)

type fileRecord struct {
	Path  []byte   `json:"path"` // not a string, since it need not be UTF-8
	Key   [16]byte `json:"key"`
	Stamp stamp    `json:"stamp"`
}

func (r *ref) key() string { return refsPrefix + r.file.id + "/" + r.cid.String() }

func (r *ref) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(r.offset))
	b = binary.BigEndian.AppendUint32(b, uint32(r.size))
	b = append(append(b, r.sum[:]...), byte(len(r.head)))
	return append(append(b, r.head...), r.tail...)
}

// decodeRef returns a reference without its file, or nil for a damaged record.
func decodeRef(c cid.Cid, b []byte) *ref {
	if !c.Defined() || len(b) < refFixedSize || len(b) < refFixedSize+int(b[refFixedSize-1]) {
		return nil
	}
	offset, size := int64(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint32(b[8:])
	if offset < 0 || size > block.SizeMax {
		return nil
	}
	frame, head := string(b[refFixedSize:]), b[refFixedSize-1]
	return &ref{cid: c, offset: offset, size: int(size), sum: [16]byte(b[12:]),
		head: frame[:head], tail: frame[head:], saved: true}
}

// readFile returns nil for a missing or damaged record.
func (s *Store) readFile(ctx context.Context, state ds.Read, id string) (*File, error) {
	text, err := state.Get(ctx, ds.NewKey(filesPrefix+id))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return nil, fmt.Errorf("read the record of an in-place file: %w", err)
	}
	return s.decodeFile(id, text), nil
}

// decodeFile returns nil for a damaged record.
func (s *Store) decodeFile(id string, text []byte) *File {
	var rec fileRecord
	if json.Unmarshal(text, &rec) != nil {
		return nil
	}
	return &File{store: s, id: id, key: rec.Key, path: string(rec.Path), stamp: rec.Stamp, saved: true}
}

// scanFile visits the references of one file in the store's state. It skips damaged records: their blocks are missing,
// which verification reports.
func (s *Store) scanFile(ctx context.Context, id string, visit func(*ref)) error {
	f, err := s.readFile(ctx, s.o.State, id)
	if f == nil {
		return cmp.Or(err, ctx.Err())
	}
	for e, err := range ds.QueryIter(ctx, s.o.State, query.Query{Prefix: refsPrefix + id}) {
		if err != nil {
			return err
		}
		if r := f.decodeEntry(e); r != nil {
			visit(r)
		}
	}
	return ctx.Err()
}

// decodeEntry returns nil for a damaged record.
func (f *File) decodeEntry(e query.Entry) *ref {
	c, _ := cid.Decode(e.Key[strings.LastIndexByte(e.Key, '/')+1:]) // decodeRef refuses an undefined one
	r := decodeRef(c, e.Value)
	if r != nil {
		r.file = f
	}
	return r
}

// scan visits the references in a state, file by file, and ends with the first error of visit. Like scanFile it skips
// damaged records. visit must not keep the slice.
//
// Both kinds of records are sorted by the file's ID, so they are read side by side. A lookup for each file would cost
// more with each level of the database.
func (s *Store) scan(ctx context.Context, state ds.Read, visit func([]*ref) error) error {
	sorted := []query.Order{query.OrderByKey{}}
	files, err := state.Query(ctx, query.Query{Prefix: filesPrefix, Orders: sorted})
	if err != nil {
		return err
	}
	defer files.Close()

	ahead, more := files.NextSync()
	find := func(id string) (*File, error) {
		key := filesPrefix + id
		for more && ahead.Error == nil && ahead.Key < key {
			ahead, more = files.NextSync()
		}
		if more && ahead.Error == nil && ahead.Key == key {
			return s.decodeFile(id, ahead.Value), nil
		}
		return s.readFile(ctx, state, id) // it may be newer than the listing
	}

	var f *File
	var refs []*ref // of f
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: refsPrefix, Orders: sorted}) {
		if err != nil {
			return err
		}

		id, _, _ := strings.Cut(strings.TrimPrefix(e.Key, refsPrefix), "/")
		if len(refs) > 0 && f.id != id {
			if err := visit(refs); err != nil {
				return err
			}
			refs = refs[:0]
		}
		if len(refs) == 0 {
			if f, err = find(id); err != nil {
				return err
			}
		}
		if f == nil {
			continue
		}
		if r := f.decodeEntry(e); r != nil {
			refs = append(refs, r)
		}
	}
	if err := ctx.Err(); err != nil || len(refs) == 0 {
		return err
	}
	return visit(refs)
}
