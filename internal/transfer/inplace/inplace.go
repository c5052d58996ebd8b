// Package inplace stores leaves as references into the user's files: a file, an offset, a length and a checksum.
//
// [Store.Track] names a file, [File.Add] refers to a leaf in it, and [Store.Save] makes the references durable. The
// files are never written, and no descriptor stays open: each read opens the path again, so a move is noticed at once
// and a disk can be unmounted.
//
// Only unsaved references stay in memory. The others are found through an index that is derived from the state, and a
// failure to read either never passes for a missing reference.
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
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/fsio/directio"
)

// Options configure a Store. Copies and State are required.
type Options struct {
	// Copies holds the blocks that are stored by value.
	Copies blockstore.Store
	// State holds the saved references.
	State ds.Batching
	// Indexes keeps the index of State between runs. Default: it is built in memory.
	Indexes *derived.DB
	// BeforeSave is called before references are written, and may refuse that. Default: nothing.
	BeforeSave func(context.Context) error
	// Stored is called for each block that has got a copy or a reference. It must not block. Default: nothing.
	Stored func(cid.Cid)
	// Logger receives the files that cannot be served. Default: discarded.
	Logger *slog.Logger
}

// Store is a blockstore.Store of copies and references. Reads prefer the copy, Put makes a copy, and Delete removes
// both.
type Store struct {
	o      Options
	reader directio.Reader
	used   atomic.Bool // there has been a reference; until then a lookup takes no lock

	files *cache[string, *File] // by ID, as the state has them
	// verdicts has the result of a leaf's last read, by the leaf's checksum; see ref.verdict.
	verdicts *cache[[16]byte, int64]

	writing sync.Mutex // held while the state is written, and until the index agrees with it

	// mu guards the following fields, and those of each File that say so. It is held while the index and the state are
	// read, but not for a user's file or a sync.
	mu       sync.RWMutex
	index    *derived.Table
	refs     map[string][]*ref // the unsaved ones, by multihash, oldest first
	refsPeak int               // the greatest length of that map since it was last copied
	paths    map[string]int    // counts the files with unsaved references

	// The totals of the saved and of the unsaved references, and of the paths and blocks that count in both.
	saved, unsaved, both totals
}

var _ blockstore.Store = (*Store)(nil)

// Open reads the saved references only if their index is lost, and none of their files.
func Open(ctx context.Context, o Options) (*Store, error) {
	if o.Stored == nil {
		o.Stored = func(cid.Cid) {}
	}
	if o.BeforeSave == nil {
		o.BeforeSave = func(context.Context) error { return nil }
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Store{o: o, index: cmp.Or(o.Indexes, new(derived.DB)).Table("inplace"),
		files: newCache[string, *File](filesMax), verdicts: newCache[[16]byte, int64](verdictsMax),
		refs: make(map[string][]*ref), paths: make(map[string]int)}
	if err := s.openIndex(ctx); err != nil {
		return nil, fmt.Errorf("read the list of in-place files: %w", err)
	}
	s.used.Store(s.saved.Paths > 0)
	return s, nil
}

// Get implements blockstore.Store.
func (s *Store) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := s.o.Copies.Get(ctx, c)
	if !errors.Is(err, block.ErrNotFound) {
		return b, err
	}
	err = s.try(c, err, func(r *ref) (err error) {
		b, err = r.block(c)
		return err
	})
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

	err := s.try(c, block.ErrNotFound, func(r *ref) error {
		out, err := r.read(dst)
		if err == nil {
			dst = out
		}
		return err
	})
	return dst, err == nil
}

// Size implements blockstore.Store. It reads no file, so it finds a rewritten leaf missing only after a failed read.
func (s *Store) Size(ctx context.Context, c cid.Cid) (int, error) {
	size, err := s.o.Copies.Size(ctx, c)
	if !errors.Is(err, block.ErrNotFound) {
		return size, err
	}
	if err := s.try(c, err, func(r *ref) error { size = r.blockSize(); return r.probe() }); err != nil {
		return 0, err
	}
	return size, nil
}

// Put implements blockstore.Store. It stores a copy even of a block that has a reference.
func (s *Store) Put(ctx context.Context, blocks ...block.Block) error {
	if err := s.o.Copies.Put(ctx, blocks...); err != nil {
		return err
	}
	for _, b := range blocks {
		s.o.Stored(b.Cid())
	}
	return nil
}

// Delete implements blockstore.Store. It leaves the files as they are.
func (s *Store) Delete(ctx context.Context, cids ...cid.Cid) error {
	if err := s.o.Copies.Delete(ctx, cids...); err != nil || !s.used.Load() {
		return err
	}

	// Collect the unsaved and the saved references of each block.
	s.writing.Lock()
	defer s.writing.Unlock()
	var gone []*ref
	err := s.view(func() error {
		gone = nil // view may call this twice
		for _, c := range cids {
			hash := hashOf(c)
			gone = append(gone, s.refs[hash]...)
			with := s.filesWith(hash)
			for i := with.length - 1; i >= 0; i-- {
				r, err := s.savedRef(hash, with.at(i))
				if err != nil {
					return err
				}
				gone = append(gone, r)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.remove(ctx, gone)
}

// All implements blockstore.Store. It also lists blocks whose file cannot be read now.
func (s *Store) All(ctx context.Context) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		referred, err := s.listReferred()
		if err != nil {
			yield(cid.Undef, err)
			return
		}

		// The copies come first, and are remembered so that a block with a reference too is listed once.
		var copied dag.Set
		for c, err := range s.o.Copies.All(ctx) {
			if !yield(c, err) || err != nil {
				return
			}
			if len(referred) > 0 {
				copied.Add(dag.KeyOf(c))
			}
		}

		for _, c := range referred {
			if err := ctx.Err(); err != nil {
				yield(cid.Undef, err)
				return
			}
			if !copied.Has(c) && !yield(c, nil) {
				return
			}
		}
	}
}

// listReferred returns the blocks that have a reference, mostly in the order of the index.
func (s *Store) listReferred() (cids []cid.Cid, _ error) {
	err := s.view(func() error {
		cids = nil
		for _, refs := range s.refs {
			cids = append(cids, refs[0].cid)
		}
		return s.index.Scan(blockTag, func(key, value string) bool {
			if hash := key[len(blockTag):]; len(s.refs[hash]) == 0 {
				_, last, _ := strings.Cut(value, "/")
				cids = append(cids, indexedRef(hash, decodeMember(last)).cid)
			}
			return true
		})
	})
	return cids, err
}

// Referred returns all blocks of which Refers is true. It reads the index from start to end, where a call of Refers for
// each block would read it at random.
func (s *Store) Referred() (blocks *dag.Set, _ error) {
	err := s.view(func() error {
		blocks = new(dag.Set)
		for hash := range s.refs {
			blocks.Add(dag.KeyOfHash(hash))
		}
		return s.index.Scan(blockTag, func(key, _ string) bool {
			blocks.Add(dag.KeyOfHash(key[len(blockTag):]))
			return true
		})
	})
	return blocks, err
}

// Refers reports whether c has a reference, even if its file cannot be read now. While the state cannot be read, every
// block may have one.
func (s *Store) Refers(c cid.Cid) bool {
	r, err := s.anyRef(c)
	return r != nil || err != nil
}

// At returns the files at path, or below that folder. It reads all references, as far as the state can be read.
func (s *Store) At(path string) []*File {
	files := make(map[string]*File)
	note := func(r *ref) {
		if within(r.file.path, path) {
			files[r.file.id] = r.file
		}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	_ = s.scan(context.Background(), s.o.State, func(refs []*ref) error {
		note(refs[0])
		return nil
	})
	for _, refs := range s.refs {
		for _, r := range refs {
			note(r)
		}
	}
	return slices.Collect(maps.Values(files))
}

// anyRef returns a reference of c, which may lack its file, or nil.
func (s *Store) anyRef(c cid.Cid) (r *ref, _ error) {
	if !s.used.Load() {
		return nil, nil
	}
	hash := hashOf(c)
	err := s.view(func() error {
		if unsaved := s.refs[hash]; len(unsaved) > 0 {
			r = unsaved[0]
		} else {
			r = indexedRef(hash, s.filesWith(hash).last)
		}
		return nil
	})
	return r, err
}

// try passes the references of c to use until one succeeds, and returns the last result, or err if there is no
// reference. use reads a user's file, so it runs without the lock, and the references may change meanwhile. Going
// backwards, and from the unsaved ones to the saved ones, skips none when one is removed or saved.
func (s *Store) try(c cid.Cid, err error, use func(*ref) error) error {
	if !s.used.Load() {
		return err
	}
	hash := hashOf(c)

	// The unsaved references. The list may be shorter after each use.
	s.mu.RLock()
	for i := len(s.refs[hash]) - 1; i >= 0 && err != nil; i = min(i, len(s.refs[hash])) - 1 {
		r := s.refs[hash][i]
		s.mu.RUnlock()
		err = use(r)
		s.mu.RLock()
	}
	s.mu.RUnlock()

	// The saved references. i is the position that was tried last, and begins beyond any list.
	for i := math.MaxInt; i > 0 && err != nil; {
		var r *ref
		tried := i
		failure := s.view(func() (err error) {
			with := s.filesWith(hash)
			i = min(tried, with.length) - 1
			if i >= 0 {
				r, err = s.savedRef(hash, with.at(i))
			}
			return err
		})
		if failure != nil || i < 0 {
			return cmp.Or(failure, err)
		}
		err = use(r)
	}
	return err
}

// hashOf returns the multihash of c, in the memory of c.
func hashOf(c cid.Cid) string {
	if !c.Defined() {
		return ""
	}
	return c.KeyString()[c.ByteLen()-len(c.Hash()):]
}
