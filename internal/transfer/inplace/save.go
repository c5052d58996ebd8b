package inplace

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	ds "github.com/ipfs/go-datastore"
)

const (
	// transactionSizeMax is in bytes, well below the state's largest transaction.
	transactionSizeMax = 256 << 10
	// encodedMax is how many files Save encodes at once, while readers wait. They fill a few transactions.
	encodedMax = 2048
)

// A change writes the record of a reference or a file, or deletes it if the value is nil.
type change struct {
	key   string
	value []byte
	ref   *ref   // nil for a file's record
	path  string // in the record of the reference's file
	moved bool   // the file's record had another path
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
	for some := range slices.Chunk(files, encodedMax) {
		if err := s.save(ctx, some); err != nil {
			return fmt.Errorf("record in-place files: %w", err)
		}
	}
	return nil
}

// save encodes the changes with mu held, writes them without it, and then removes the references that they replace.
func (s *Store) save(ctx context.Context, files []*File) error {
	s.writing.Lock()
	defer s.writing.Unlock()

	var changes []change
	s.mu.Lock()
	err := s.openIndex(ctx)
	for i := 0; i < len(files) && err == nil; i++ {
		changes, err = files[i].appendChanges(ctx, changes)
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}

	replaced, err := s.write(ctx, changes)
	if err != nil {
		return err
	}
	return s.remove(ctx, replaced)
}

// appendChanges appends the record of f and its unsaved references, unless it has no reference at all. mu is held.
func (f *File) appendChanges(ctx context.Context, changes []change) ([]change, error) {
	// A leaf that the state has already for this file needs no second reference. was is the file as it is recorded.
	var was *File
	if f.saved {
		err := f.store.scanFile(ctx, f.id, func(r *ref) {
			was = r.file
			if again := f.refs[r.hash()]; again != nil {
				f.store.unlink(again)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	if len(f.refs) == 0 && was == nil {
		return changes, nil
	}

	f.saved = true
	text, _ := json.Marshal(fileRecord{Path: []byte(f.path), Key: f.key, Stamp: f.stamp}) // these types cannot fail
	changes = append(changes, change{key: filesPrefix + f.id, value: text, moved: was != nil && was.path != f.path})
	for _, r := range f.refs {
		changes = append(changes, change{key: r.key(), value: r.encode(), ref: r, path: f.path})
	}
	return changes, nil
}

// Forget drops the references into files, saved or not.
func (s *Store) Forget(ctx context.Context, files ...*File) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	var gone []*ref
	for _, f := range files {
		s.mu.RLock()
		gone = slices.AppendSeq(gone, maps.Values(f.refs))
		saved := f.saved
		s.mu.RUnlock()
		if !saved {
			continue
		}
		if err := s.scanFile(ctx, f.id, func(r *ref) { gone = append(gone, r) }); err != nil {
			return fmt.Errorf("forget in-place files: %w", err)
		}
	}
	return s.remove(ctx, gone)
}

// remove deletes references. A saved one leaves the state before it leaves the index: if it came back after a restart,
// its block might have lost its private label. writing is held.
func (s *Store) remove(ctx context.Context, refs []*ref) error {
	var changes []change
	paths := make(map[string]string) // by the file's ID
	for _, r := range refs {
		s.mu.Lock()
		if f := r.file; r.saved {
			changes = append(changes, change{key: r.key(), ref: r, path: f.path})
			paths[f.id] = f.path
		} else {
			s.unlink(r)
		}
		s.mu.Unlock()
	}
	if len(changes) == 0 {
		return nil
	}

	_, err := s.write(ctx, changes)
	if err == nil {
		err = s.removeEmpty(ctx, paths)
	}
	if err != nil {
		return fmt.Errorf("forget in-place files: %w", err)
	}
	return nil
}

// removeEmpty deletes the records of those files that have no saved reference.
func (s *Store) removeEmpty(ctx context.Context, paths map[string]string) error {
	var changes []change
	err := s.view(func() error {
		changes = nil
		for id, path := range paths {
			if s.filesAt(path).find(id) < 0 {
				changes = append(changes, change{key: filesPrefix + id})
			}
		}
		return nil
	})
	if err == nil {
		_, err = s.write(ctx, changes)
	}
	return err
}

// write applies changes in order, in as many transactions as they need, and returns the references that they replace.
func (s *Store) write(ctx context.Context, changes []change) (replaced []*ref, _ error) {
	for len(changes) > 0 {
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		batch, err := s.o.State.Batch(ctx)
		n := 0
		for size := 0; err == nil && n < len(changes) && size < transactionSizeMax; n++ {
			c := changes[n]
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

		// The state may have taken a transaction although it reports an error.
		if err != nil {
			s.reconcile(context.WithoutCancel(ctx), changes[:n])
			return nil, err
		}
		replaced, changes = append(replaced, s.follow(changes[:n])...), changes[n:]
	}
	return replaced, nil
}

// follow updates the index with changes that the state has taken. It returns the references that they replace: those
// to the same block in another File at the same path.
func (s *Store) follow(changes []change) (replaced []*ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.indexTotals()

	for _, c := range changes {
		r := c.ref
		// The index lists files by path, and is rebuilt rather than corrected. That is rare: the node moves only unsaved
		// files.
		if c.moved {
			s.index.Drop()
		}
		if r == nil { // a file's record has changed, so its cached copy is stale
			s.files.set(strings.TrimPrefix(c.key, filesPrefix), nil)
			continue
		}

		if c.value == nil {
			s.strike(r, c.path)
		} else if at := s.enter(r, c.path); at != nil && at.length > 1 {
			for _, m := range s.holding(at, r.hash()) {
				if old := indexedRef(r.hash(), m); old != nil && m.id != r.file.id {
					old.file = &File{id: m.id, path: c.path}
					replaced = append(replaced, old)
				}
			}
		}
		s.unlink(r)
	}
	return replaced
}

// reconcile indexes those changes of a failed transaction that the state has taken. It drops the index only if the
// state cannot be read, since a full disk must not cost a rebuild.
func (s *Store) reconcile(ctx context.Context, changes []change) {
	for _, c := range changes {
		value, err := s.o.State.Get(ctx, ds.RawKey(c.key))
		if err != nil && !errors.Is(err, ds.ErrNotFound) {
			s.mu.Lock()
			s.index.Drop()
			s.mu.Unlock()
		} else if bytes.Equal(value, c.value) {
			s.follow([]change{c})
		}
	}
}
