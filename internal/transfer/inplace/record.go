package inplace

import (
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
	var rec fileRecord
	if json.Unmarshal(text, &rec) != nil {
		return nil, nil
	}
	return &File{store: s, id: id, key: rec.Key, path: string(rec.Path), stamp: rec.Stamp, saved: true}, nil
}

// scan visits the references of one file in a state, or of all if only is empty. It skips damaged records: their
// blocks are missing, which verification reports.
func (s *Store) scan(ctx context.Context, state ds.Read, only string, visit func(*ref)) error {
	// The keys are sorted by the file's ID, so its references are adjacent, and share one File.
	var f *File
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: refsPrefix + only}) {
		id, name, _ := strings.Cut(strings.TrimPrefix(e.Key, refsPrefix), "/")
		if err == nil && (f == nil || f.id != id) {
			f, err = s.readFile(ctx, state, id)
		}
		if err != nil {
			return err
		}
		c, _ := cid.Decode(name) // decodeRef refuses an undefined one
		if r := decodeRef(c, e.Value); r != nil && f != nil {
			r.file = f
			visit(r)
		}
	}
	return ctx.Err()
}
