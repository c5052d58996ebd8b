package inplace

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var errDisk = errors.New("the disk fails")

const leafSize = 20

func newLeaves(t *testing.T, n int) (leaves []block.Block) {
	for i := range n {
		b, err := block.New(fmt.Appendf(nil, "%*d", leafSize, i), block.Prefix{Codec: cid.Raw})
		must.Succeed(t, err)
		leaves = append(leaves, b)
	}
	return leaves
}

// rig is a Store on a state that counts reads and can fail, with an index that is kept between runs.
type rig struct {
	ds.Batching
	reads      int
	unreadable bool
	commit     func(apply func() error) error // replaces the next commit

	dirs  derived.Options
	store *Store
}

func newRig(t *testing.T) *rig {
	r := &rig{Batching: newState(), dirs: derived.Options{Dir: t.TempDir(), Source: t.TempDir(), Room: func(int64) error { return nil }}}
	r.reopen(t)
	t.Cleanup(func() { r.store.o.Indexes.Close() })
	return r
}

func (r *rig) reopen(t *testing.T) {
	if r.store != nil {
		r.store.o.Indexes.Close()
	}
	var err error
	r.store, err = Open(t.Context(), Options{Copies: blockstore.NewMem(), State: r, Indexes: derived.Open(r.dirs)})
	must.Succeed(t, err)
}

func (r *rig) Get(ctx context.Context, key ds.Key) ([]byte, error) {
	r.reads++
	if r.unreadable {
		return nil, errDisk
	}
	return r.Batching.Get(ctx, key)
}

func (r *rig) Query(ctx context.Context, q query.Query) (query.Results, error) {
	r.reads++
	if r.unreadable {
		return nil, errDisk
	}
	return r.Batching.Query(ctx, q)
}

func (r *rig) Batch(context.Context) (ds.Batch, error) { return rigBatch{ds.NewBasicBatch(r), r}, nil }

type rigBatch struct {
	ds.Batch
	rig *rig
}

func (b rigBatch) Commit(ctx context.Context) error {
	if commit := b.rig.commit; commit != nil {
		b.rig.commit = nil
		return commit(func() error { return b.Batch.Commit(ctx) })
	}
	return b.Batch.Commit(ctx)
}

func TestSavedReferencesAreReadOnlyWhenUsed(t *testing.T) {
	r, leaves := newRig(t), newLeaves(t, 3000)
	must.Succeed(t, r.store.Save(t.Context(), track(t, r.store, write(t, leaves), leaves)))
	if len(r.store.refs)+len(r.store.paths) > 0 {
		t.Error("saved references stay in memory")
	}
	r.reads = 0
	r.reopen(t)
	if files, size := r.store.Count(); files != 1 || size != 3000*leafSize || !r.store.Refers(leaves[0].Cid()) || r.reads > 0 {
		t.Errorf("%d files and %d bytes, after %d reads", files, size, r.reads)
	}
	if !serves(t, r.store, leaves[0]) || !serves(t, r.store, leaves[2999]) || r.reads != 1 {
		t.Errorf("two leaves are not served, or with %d reads", r.reads)
	}
}

func TestUnreadableStateIsNoMissingReference(t *testing.T) {
	r, leaves := newRig(t), newLeaves(t, 1)
	s, c := r.store, leaves[0].Cid()
	must.Succeed(t, s.Save(t.Context(), track(t, s, write(t, leaves), leaves)))
	r.unreadable = true
	_, indexed := s.Get(t.Context(), c)
	s.index.Drop()
	_, size := s.Size(t.Context(), c)
	_, known := s.Known().Size(t.Context(), c)
	var listed error
	for _, listed = range s.All(t.Context()) {
	}
	for i, err := range []error{indexed, size, known, listed, s.Delete(t.Context(), c)} {
		if !errors.Is(err, errDisk) || errors.Is(err, block.ErrNotFound) {
			t.Errorf("call %d: %v", i, err)
		}
	}
	var v Survey
	s.Inspect(&v, c)
	if !s.Uncopied(t.Context(), c) || s.Empty() || len(v.Problems) != 1 {
		t.Error("the reference is denied")
	}
	r.unreadable = false
	if !serves(t, s, leaves[0]) {
		t.Error("the index is not rebuilt")
	}
}

// A collection asks for the block of every provider record, and the references would be read at random.
func TestKnownCopyNeedsNoReference(t *testing.T) {
	r, leaves := newRig(t), newLeaves(t, 2)
	s := r.store
	must.Succeed(t, s.Save(t.Context(), track(t, s, write(t, leaves[:1]), leaves[:1])))
	must.Succeed(t, s.Put(t.Context(), leaves[1]))
	s.index.Drop() // so a lookup would read the state
	r.reads = 0
	if size, err := s.Known().Size(t.Context(), leaves[1].Cid()); size != leafSize || err != nil || r.reads > 0 {
		t.Errorf("got %d, %v after %d reads", size, err, r.reads)
	}
}

func TestIndexFollowsAnInterruptedWrite(t *testing.T) {
	r, leaves := newRig(t), newLeaves(t, 2)
	rebuild := func() error { r.store.index.Drop(); _, err := r.store.totals(); return err }
	for name, commit := range map[string]func(func() error) error{
		"refused":        func(func() error) error { return errDisk },
		"taken":          func(apply func() error) error { return errors.Join(apply(), errDisk) },
		"unknown":        func(apply func() error) error { r.unreadable = true; return errors.Join(apply(), errDisk) },
		"lost":           func(apply func() error) error { r.store.index.Drop(); return apply() },
		"rebuilt before": func(apply func() error) error { return errors.Join(rebuild(), apply()) },
		"rebuilt after":  func(apply func() error) error { return errors.Join(apply(), rebuild()) },
	} {
		path := write(t, leaves)
		save := func() error {
			return r.store.Save(t.Context(), track(t, r.store, path, leaves), track(t, r.store, path, leaves))
		}
		remove := func() error { return r.store.Delete(t.Context(), leaves[0].Cid(), leaves[1].Cid()) }
		for i, step := range []func() error{save, remove} {
			r.commit = commit
			err := step()
			r.unreadable = false
			r.reopen(t)
			if want := open(t, r).saved; r.store.saved != want || err == nil && serves(t, r.store, leaves[0]) != (i == 0) {
				t.Errorf("%s, step %d: %v; the index has %v, and the state %v", name, i, err, r.store.saved, want)
			}
			must.Succeed(t, step())
		}
	}
}

// model has each reference, and whether it is saved.
type model map[modelRef]bool

type modelRef struct {
	file *File
	leaf cid.Cid
}

func (m model) save(f *File) {
	for r, saved := range m {
		if r.file == f && !saved {
			maps.DeleteFunc(m, func(old modelRef, saved bool) bool { return saved && old.leaf == r.leaf && old.file.path == f.path })
			m[r] = true
		}
	}
}

func (m model) compare(t *testing.T, r *rig, leaves []block.Block) {
	paths, refs, recorded := make(map[string]bool), make(map[cid.Cid]int), make(map[any]bool)
	for ref, saved := range m {
		paths[ref.file.path] = true
		refs[ref.leaf]++
		if saved {
			recorded[ref], recorded[ref.file] = true, true
		}
	}
	referred, err := r.store.Referred()
	must.Succeed(t, err)
	for i, b := range leaves {
		if want := refs[b.Cid()] > 0; referred.Has(b.Cid()) != want {
			t.Fatalf("leaf %d should be listed: %t", i, want)
		}
		tried := 0
		_ = r.store.try(b.Cid(), errDisk, func(*ref) error { tried++; return errDisk })
		if want := refs[b.Cid()]; tried != want || serves(t, r.store, b) != (want > 0) || r.store.Refers(b.Cid()) != (want > 0) {
			t.Fatalf("leaf %d has %d references, want %d", i, tried, want)
		}
	}
	files, size := r.store.Count()
	got := [...]int{files, int(size), len(maps.Collect(r.store.All(t.Context()))), records(t, r)}
	if want := [...]int{len(paths), len(refs) * leafSize, len(refs), len(recorded)}; got != want {
		t.Fatalf("paths, bytes, blocks and records: %v, want %v", got, want)
	}
}

func TestStoreAgreesWithAModel(t *testing.T) {
	leaves := newLeaves(t, 4)
	paths := []string{write(t, leaves), write(t, leaves), write(t, leaves), write(t, leaves), write(t, leaves)}
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r, m, random := newRig(t), make(model), rand.New(rand.NewPCG(seed, 0))
			var files [5]*File
			for range 500 {
				i, leaf := random.IntN(len(files)), random.IntN(len(leaves))
				if files[i] == nil || random.IntN(8) == 0 {
					files[i] = track(t, r.store, paths[random.IntN(len(paths))], nil)
				}
				f, c := files[i], leaves[leaf].Cid()
				switch op := random.IntN(40); {
				case op < 18 && !m[modelRef{f, c}]:
					must.Succeed(t, f.Add(leaves[leaf], int64(leaf*leafSize)))
					m[modelRef{f, c}] = false
				case op < 30:
					must.Succeed(t, r.store.Save(t.Context(), f))
					m.save(f)
				case op < 34:
					must.Succeed(t, r.store.Forget(t.Context(), f))
					maps.DeleteFunc(m, func(ref modelRef, _ bool) bool { return ref.file == f })
				case op < 37:
					must.Succeed(t, r.store.Delete(t.Context(), c))
					maps.DeleteFunc(m, func(ref modelRef, _ bool) bool { return ref.leaf == c })
				case op < 39:
					r.store.index.Drop()
				default:
					r.reopen(t)
					clear(files[:])
					maps.DeleteFunc(m, func(_ modelRef, saved bool) bool { return !saved })
				}
				if random.IntN(2) == 0 { // otherwise the next step may meet a lost index
					m.compare(t, r, leaves)
				}
			}
		})
	}
}
