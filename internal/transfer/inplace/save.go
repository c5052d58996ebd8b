package inplace

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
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

	// transactionSizeMax is in bytes, well below the state's largest transaction.
	transactionSizeMax = 256 << 10
)

type fileRecord struct {
	Path  []byte   `json:"path"` // not a string, since it need not be UTF-8
	Key   [16]byte `json:"key"`
	Stamp stamp    `json:"stamp"`
}

// A change writes a key, or deletes it if the value is nil.
type change struct {
	key   string
	value []byte
}

func (r *ref) key() string { return refsPrefix + r.file.id + "/" + r.cid.String() }

func (r *ref) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(r.offset))
	b = binary.BigEndian.AppendUint32(b, uint32(r.size))
	b = append(append(b, r.sum[:]...), byte(len(r.head)))
	return append(append(b, r.head...), r.tail...)
}

// decodeRef returns nil for a damaged record.
func decodeRef(f *File, name string, b []byte) *ref {
	c, err := cid.Decode(name)
	if err != nil || f == nil || len(b) < refFixedSize || len(b) < refFixedSize+int(b[refFixedSize-1]) {
		return nil
	}
	offset, size := int64(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint32(b[8:])
	if offset < 0 || size > block.SizeMax {
		return nil
	}
	frame, head := string(b[refFixedSize:]), b[refFixedSize-1]
	return &ref{file: f, cid: c, offset: offset, size: int(size), sum: [16]byte(b[12:]), head: frame[:head], tail: frame[head:]}
}

// load skips damaged records: their blocks are missing, which verification reports.
func (s *Store) load(ctx context.Context) error {
	files := make(map[string]*File)
	for e, err := range ds.QueryIter(ctx, s.o.State, query.Query{Prefix: filesPrefix}) {
		if err != nil {
			return err
		}
		var rec fileRecord
		if id := strings.TrimPrefix(e.Key, filesPrefix); json.Unmarshal(e.Value, &rec) == nil {
			files[id] = &File{store: s, id: id, key: rec.Key, path: string(rec.Path), stamp: rec.Stamp, refs: make(map[string]*ref), saved: true}
		}
	}
	for e, err := range ds.QueryIter(ctx, s.o.State, query.Query{Prefix: refsPrefix}) {
		if err != nil {
			return err
		}
		id, name, _ := strings.Cut(strings.TrimPrefix(e.Key, refsPrefix), "/")
		if r := decodeRef(files[id], name, e.Value); r != nil && r.file.refs[r.hash()] == nil {
			s.link(r)
		}
	}
	return nil
}

// Save makes the files' references durable. They replace earlier references to the same blocks at the same paths. It
// does not sync the files.
func (s *Store) Save(ctx context.Context, files ...*File) error {
	if len(files) == 0 {
		return nil
	}
	if err := s.o.BeforeSave(ctx); err != nil {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	taken := make(map[*File][]*ref, len(files))
	var changes []change
	var replaced []*ref
	s.mu.Lock()
	for _, f := range files {
		taken[f] = append(taken[f], f.unsaved...)
		changes, replaced = f.takeChanges(changes, replaced)
	}
	s.mu.Unlock()
	if err := s.write(ctx, changes); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		for f, refs := range taken {
			f.unsaved, f.stale = append(f.unsaved, refs...), true
		}
		return fmt.Errorf("record in-place files: %w", err)
	}
	return s.remove(ctx, replaced)
}

// takeChanges appends what the state lacks of f, and the references that this replaces. mu is held.
func (f *File) takeChanges(changes []change, replaced []*ref) ([]change, []*ref) {
	if len(f.refs) == 0 {
		f.unsaved = nil
		return changes, replaced
	}
	if !f.saved || f.stale {
		text, _ := json.Marshal(fileRecord{Path: []byte(f.path), Key: f.key, Stamp: f.stamp}) // these types cannot fail
		changes = append(changes, change{filesPrefix + f.id, text})
	}
	for _, r := range f.unsaved {
		if f.refs[r.hash()] != r {
			continue // deleted since Add
		}
		changes = append(changes, change{r.key(), r.encode()})
		for _, other := range f.store.byPath[f.path] {
			if old := other.refs[r.hash()]; old != nil && other != f && other.saved && len(other.unsaved) == 0 {
				replaced = append(replaced, old)
			}
		}
	}
	f.unsaved, f.saved, f.stale = nil, true, false
	return changes, replaced
}

// Forget drops the references into files, saved or not.
func (s *Store) Forget(ctx context.Context, files ...*File) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	var gone []*ref
	s.mu.RLock()
	for _, f := range files {
		gone = slices.AppendSeq(gone, maps.Values(f.refs))
	}
	s.mu.RUnlock()
	return s.remove(ctx, gone)
}

// remove deletes references, first from the state: one that came back after a restart might have lost its label as
// private. writing is held.
func (s *Store) remove(ctx context.Context, refs []*ref) error {
	var changes []change
	s.mu.RLock()
	for _, r := range refs {
		if r.file.saved {
			changes = append(changes, change{key: r.key()})
		}
	}
	s.mu.RUnlock()
	if err := s.write(ctx, changes); err != nil {
		return fmt.Errorf("forget in-place files: %w", err)
	}
	changes = nil
	s.mu.Lock()
	for _, r := range refs {
		if s.unlink(r); len(r.file.refs) == 0 && r.file.saved {
			r.file.saved = false
			changes = append(changes, change{key: filesPrefix + r.file.id})
		}
	}
	s.mu.Unlock()
	if err := s.write(ctx, changes); err != nil {
		return fmt.Errorf("forget in-place files: %w", err)
	}
	return nil
}

// write applies changes in order, in as many transactions as they need.
func (s *Store) write(ctx context.Context, changes []change) error {
	for len(changes) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		batch, err := s.o.State.Batch(ctx)
		for size := 0; err == nil && len(changes) > 0 && size < transactionSizeMax; changes = changes[1:] {
			c := changes[0]
			size += len(c.key) + len(c.value)
			if c.value == nil {
				err = batch.Delete(ctx, ds.RawKey(c.key))
			} else {
				err = batch.Put(ctx, ds.RawKey(c.key), c.value)
			}
		}
		if err == nil {
			err = batch.Commit(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
