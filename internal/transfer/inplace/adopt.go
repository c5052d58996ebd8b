package inplace

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/blockstore"
)

// chunkSizeMin is the chunk size in bytes of the profile with the smallest chunks.
const chunkSizeMin = 256 << 10

// Adopt takes over the references in the state of another repo or of a backup. It calls prepare with their blocks
// before these become readable. It reads no file, so one that is away now is served when it comes back.
// A reference that is here already stays, since it knows the file at least as well.
//
// A state that is not the user's own could hold guesses at single bytes of any file, and peers would learn which were
// right. Of such a state only whole chunks are taken, and only of a file whose exact size and time it knows.
func (s *Store) Adopt(ctx context.Context, state ds.Batching, own bool, prepare func([]cid.Cid) error) error {
	other, err := Open(ctx, Options{Copies: blockstore.NewMem(), State: state})
	if err != nil {
		return err
	}
	var files []*File
	var cids []cid.Cid
	for _, list := range other.byPath {
		for _, was := range list {
			f := &File{store: s, id: rand.Text(), key: was.key, path: was.path, stamp: was.stamp, refs: make(map[string]*ref)}
			if !own {
				f.stamp.Device, f.stamp.Inode = 0, 0
			}
			for _, r := range was.refs {
				chunk := r.offset%chunkSizeMin == 0 && (r.size >= chunkSizeMin || r.offset+int64(r.size) == f.stamp.Size)
				if (own || chunk) && !s.savedAt(f.path, r.hash()) {
					r.file, f.unsaved, cids = f, append(f.unsaved, r), append(cids, r.cid)
				}
			}
			files = append(files, f)
		}
	}
	if len(cids) == 0 {
		return nil
	}
	if err := prepare(cids); err != nil {
		return err
	}
	s.mu.Lock()
	for _, f := range files {
		for _, r := range f.unsaved {
			s.link(r)
		}
	}
	s.mu.Unlock()
	return s.Save(ctx, files...)
}

// savedAt reports whether a saved file at path holds a block.
func (s *Store) savedAt(path, hash string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.ContainsFunc(s.byPath[path], func(f *File) bool { return f.saved && f.refs[hash] != nil })
}
