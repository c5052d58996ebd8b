// Package inplace stores leaves as references into the user's files: a file, an offset, a length and a checksum.
//
// [Store.Track] names a file, [File.Add] refers to a leaf in it, and [Store.Save] makes the references durable. The
// files are never written, and no descriptor stays open: each read opens the path again, so a move is noticed at once
// and a disk can be unmounted.
//
// Invariant: a read returns the bytes that Add was given, or fails with a *FileError. The checksum is keyed, so not
// even a program that may write the file, or replace its path, can have other bytes returned.
package inplace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/directio"
)

// Options configure a Store. Copies and State are required.
type Options struct {
	// Copies holds the blocks that are stored by value.
	Copies blockstore.Store
	// State holds the saved references.
	State ds.Batching
	// BeforeSave is called before references are written, and may refuse that. Default: nothing.
	BeforeSave func(context.Context) error
	// Logger receives the files that cannot be served. Default: discarded.
	Logger *slog.Logger
}

// Store is a blockstore.Store of copies and references. Reads prefer the copy, Put makes a copy, and Delete removes
// both.
type Store struct {
	o      Options
	reader directio.Reader

	writing sync.Mutex // held while the state is written, and until memory agrees with it

	mu     sync.RWMutex       // guards the following fields, and those of each File and ref that say so
	refs   map[string][]*ref  // by multihash, oldest first
	byPath map[string][]*File // those with references
	bytes  int64              // of the distinct blocks
}

var _ blockstore.Store = (*Store)(nil)

// Open loads the saved references. It reads none of their files.
func Open(ctx context.Context, o Options) (*Store, error) {
	if o.BeforeSave == nil {
		o.BeforeSave = func(context.Context) error { return nil }
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Store{o: o, refs: make(map[string][]*ref), byPath: make(map[string][]*File)}
	if err := s.load(ctx); err != nil {
		return nil, fmt.Errorf("read the list of in-place files: %w", err)
	}
	return s, nil
}

// Get implements blockstore.Store.
func (s *Store) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := s.o.Copies.Get(ctx, c)
	if !errors.Is(err, block.ErrNotFound) {
		return b, err
	}
	for r := range s.refsOf(c) {
		if b, err = r.block(c); err == nil {
			break
		}
	}
	return b, err
}

// Copy implements exchange.Copier: it appends a block's bytes to dst after comparing a checksum, without hashing.
func (s *Store) Copy(dst []byte, c cid.Cid) (_ []byte, ok bool) {
	if copies, ok := s.o.Copies.(interface {
		Copy([]byte, cid.Cid) ([]byte, bool)
	}); ok {
		if out, ok := copies.Copy(dst, c); ok {
			return out, true
		}
	}
	for r := range s.refsOf(c) {
		if out, err := r.read(dst); err == nil {
			return out, true
		}
	}
	return dst, false
}

// Size implements blockstore.Store. It reads no file, so it finds a rewritten leaf missing only after a failed read.
func (s *Store) Size(ctx context.Context, c cid.Cid) (int, error) {
	size, err := s.o.Copies.Size(ctx, c)
	if !errors.Is(err, block.ErrNotFound) {
		return size, err
	}
	for r := range s.refsOf(c) {
		if err = r.probe(); err == nil {
			return r.blockSize(), nil
		}
	}
	return 0, err
}

// Put implements blockstore.Store. It stores a copy even of a block that has a reference.
func (s *Store) Put(ctx context.Context, blocks ...block.Block) error {
	return s.o.Copies.Put(ctx, blocks...)
}

// Delete implements blockstore.Store. It leaves the files as they are.
func (s *Store) Delete(ctx context.Context, cids ...cid.Cid) error {
	if err := s.o.Copies.Delete(ctx, cids...); err != nil {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	var gone []*ref
	for _, c := range cids {
		gone = slices.AppendSeq(gone, s.refsOf(c))
	}
	return s.remove(ctx, gone)
}

// All implements blockstore.Store. It also lists blocks whose file cannot be read now.
func (s *Store) All(ctx context.Context) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		left := make(map[string]cid.Cid)
		s.mu.RLock()
		for hash, refs := range s.refs {
			left[hash] = refs[0].cid
		}
		s.mu.RUnlock()
		for c, err := range s.o.Copies.All(ctx) {
			if !yield(c, err) || err != nil {
				return
			}
			delete(left, string(c.Hash()))
		}
		for _, c := range left {
			if err := ctx.Err(); err != nil {
				yield(cid.Undef, err)
				return
			}
			if s.Refers(c) && !yield(c, nil) {
				return
			}
		}
	}
}

// Refers reports whether c has a reference, even if its file cannot be read now.
func (s *Store) Refers(c cid.Cid) bool {
	for range s.refsOf(c) {
		return true
	}
	return false
}

// At returns the files at path, or below that folder.
func (s *Store) At(path string) (files []*File) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for p, list := range s.byPath {
		if within(p, path) {
			files = append(files, list...)
		}
	}
	return files
}

// refsOf yields the references of c, newest first. It holds no lock while the loop's body runs. Going backwards, it
// skips none when another is removed meanwhile.
func (s *Store) refsOf(c cid.Cid) iter.Seq[*ref] {
	return func(yield func(*ref) bool) {
		if !c.Defined() {
			return
		}
		hash := c.Hash()
		s.mu.RLock()
		for i := len(s.refs[string(hash)]) - 1; i >= 0; i = min(i, len(s.refs[string(hash)])) - 1 {
			r := s.refs[string(hash)][i]
			s.mu.RUnlock()
			if !yield(r) {
				return
			}
			s.mu.RLock()
		}
		s.mu.RUnlock()
	}
}

// link makes r readable. mu is held.
func (s *Store) link(r *ref) {
	f, hash := r.file, r.hash()
	if len(f.refs) == 0 {
		s.byPath[f.path] = append(s.byPath[f.path], f)
	}
	if len(s.refs[hash]) == 0 {
		s.bytes += int64(r.blockSize())
	}
	f.refs[hash] = r
	s.refs[hash] = append(s.refs[hash], r)
}

// unlink undoes link. mu is held.
func (s *Store) unlink(r *ref) {
	f, hash := r.file, r.hash()
	if f.refs[hash] != r {
		return
	}
	delete(f.refs, hash)
	if without(s.refs, hash, r); len(s.refs[hash]) == 0 {
		s.bytes -= int64(r.blockSize())
	}
	if len(f.refs) == 0 {
		without(s.byPath, f.path, f)
	}
}

// without removes v from the list at key, and the key with its last value.
func without[V comparable](m map[string][]V, key string, v V) {
	if i := slices.Index(m[key], v); i >= 0 {
		m[key] = slices.Delete(m[key], i, i+1)
	}
	if len(m[key]) == 0 {
		delete(m, key)
	}
}
