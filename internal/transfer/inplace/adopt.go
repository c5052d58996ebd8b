package inplace

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
)

const (
	// chunkSizeMin is the chunk size in bytes of the profile with the smallest chunks.
	chunkSizeMin = 256 << 10
	// adoptedMax is how many references Adopt collects before it saves them: about 4 MB. It never splits a file.
	adoptedMax = 4096
)

// Adopt takes over the references in the state of another repo or of a backup, a batch at a time. It calls prepare with
// the blocks of each batch before these become readable. It reads no file, so one that is away now is served when it
// comes back. A reference that is here already stays, since it knows the file at least as well.
//
// A state that is not the user's own could hold guesses at single bytes of any file, and peers would learn which were
// right. From such a state Adopt takes only whole chunks, and they are served only from a file with exactly the
// recorded size and time.
func (s *Store) Adopt(ctx context.Context, state ds.Batching, own bool, prepare func([]cid.Cid) error) error {
	a := adoption{store: s, own: own, prepare: prepare, clock: time.Now().UnixNano(), tag: rand.Text()[:idRandomSize]}
	err := s.scan(ctx, state, func(refs []*ref) error {
		if err := a.add(refs); err != nil || len(a.batch) < adoptedMax {
			return err
		}
		return a.flush(ctx)
	})
	if err == nil {
		err = a.flush(ctx)
	}
	if err != nil {
		return fmt.Errorf("adopt the list of in-place files: %w", err)
	}
	return nil
}

// An adoption is an Adopt under way.
type adoption struct {
	store   *Store
	own     bool
	prepare func([]cid.Cid) error

	// The new IDs count up from the time of the start, and all end in the same tag, by which lacks knows them.
	clock int64
	tag   string

	batch []*ref // those of a file are adjacent
}

// add puts those references of a file into the batch that are allowed and new.
func (a *adoption) add(refs []*ref) error {
	for _, r := range refs {
		if !a.own && !r.isChunk() {
			continue
		}
		lacks, err := a.lacks(r)
		if err != nil {
			return err
		}
		if lacks {
			a.batch = append(a.batch, r)
		}
	}
	return nil
}

func (r *ref) isChunk() bool {
	aligned := r.offset%chunkSizeMin == 0
	endsFile := r.offset+int64(r.size) == r.file.stamp.Size
	return aligned && (r.size >= chunkSizeMin || endsFile)
}

// lacks reports whether the store had no reference to the block of r at the same path. One of an earlier batch does not
// count: a crash may have left two in the other state, and the later one must replace it.
func (a *adoption) lacks(r *ref) (bool, error) {
	s := a.store
	var here []member
	err := s.view(func() error {
		here = nil
		if files := s.filesAt(r.file.path); files.length > 0 {
			here = s.holding(files, r.hash())
		}
		return nil
	})
	return !slices.ContainsFunc(here, func(m member) bool { return !strings.HasSuffix(m.id, a.tag) }), err
}

// flush saves the batch.
func (a *adoption) flush(ctx context.Context) error {
	batch := a.batch
	a.batch = nil
	if len(batch) == 0 {
		return nil
	}

	cids := make([]cid.Cid, len(batch))
	for i, r := range batch {
		cids[i] = r.cid
	}
	if err := a.prepare(cids); err != nil {
		return err
	}
	return a.store.Save(ctx, a.link(batch)...)
}

// link makes the references of the other state unsaved references of new files, and returns those files.
func (a *adoption) link(refs []*ref) (files []*File) {
	s := a.store
	for _, r := range refs {
		s.mu.Lock()
		if f := r.file; f.saved { // in the other state
			a.clock++
			f.id = formatID(a.clock, a.tag)
			f.saved = false
			files = append(files, f)
			if !a.own { // without an inode, a stamp matches only by owner, size and time
				f.stamp.Device, f.stamp.Inode = 0, 0
			}
		}
		if r.file.refs[r.hash()] == nil {
			r.saved = false
			s.link(r)
		}
		s.mu.Unlock()
	}
	return files
}
