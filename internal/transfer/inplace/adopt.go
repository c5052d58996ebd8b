package inplace

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
)

// chunkSizeMin is the chunk size in bytes of the profile with the smallest chunks.
const chunkSizeMin = 256 << 10

// Adopt takes over the references in the state of another repo or of a backup. It calls prepare with their blocks
// before these become readable. It reads no file, so one that is away now is served when it comes back.
// A reference that is here already stays, since it knows the file at least as well.
//
// A state that is not the user's own could hold guesses at single bytes of any file, and peers would learn which were
// right. From such a state Adopt takes only whole chunks, and they are served only from a file with exactly the
// recorded size and time.
func (s *Store) Adopt(ctx context.Context, state ds.Batching, own bool, prepare func([]cid.Cid) error) error {
	var refs []*ref
	err := s.scan(ctx, state, "", func(r *ref) {
		aligned := r.offset%chunkSizeMin == 0
		endsFile := r.offset+int64(r.size) == r.file.stamp.Size
		isChunk := aligned && (r.size >= chunkSizeMin || endsFile)
		if own || isChunk {
			refs = append(refs, r)
		}
	})
	if err != nil {
		return fmt.Errorf("read the list of in-place files: %w", err)
	}

	// Leave out the blocks that have a reference at the same path already.
	var fresh []*ref
	var cids []cid.Cid
	for _, r := range refs {
		var here []member
		if err := s.view(func() error { here = s.holding(s.filesAt(r.file.path), r.hash()); return nil }); err != nil {
			return err
		}
		if len(here) == 0 {
			fresh = append(fresh, r)
			cids = append(cids, r.cid)
		}
	}
	if len(cids) == 0 {
		return nil
	}

	if err := prepare(cids); err != nil {
		return err
	}

	// Make them unsaved references of new files. The references of a file share one File, which is renewed at the first
	// of them. Without an inode, its stamp matches only by owner, size and time.
	var files []*File
	for _, r := range fresh {
		s.mu.Lock()
		if f := r.file; f.saved { // in the other state
			f.id = newID()
			f.saved = false
			files = append(files, f)
			if !own {
				f.stamp.Device, f.stamp.Inode = 0, 0
			}
		}
		if r.file.refs[r.hash()] == nil {
			r.saved = false
			s.link(r)
		}
		s.mu.Unlock()
	}
	return s.Save(ctx, files...)
}
