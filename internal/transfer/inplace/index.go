package inplace

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/derived"
)

// The index has the saved references, which the state orders by file.
//
//	b MULTIHASH        the list of files that hold the block: length (1) | the CID up to its multihash | record
//	p SHA-256(PATH)    the list of files at the path: the number of their references
//	t                  totals
const (
	blockTag  = "b"
	pathTag   = "p"
	totalsKey = "t"
)

// totals count distinct paths, and the bytes of distinct blocks.
type totals struct{ Paths, Bytes int64 }

func (s *Store) filesWith(hash string) *list { return readList(s.index, blockTag+hash) }

func (s *Store) filesAt(path string) *list {
	sum := sha256.Sum256([]byte(path))
	return readList(s.index, pathTag+string(sum[:sha256.Size/2]))
}

// openIndex reads the totals, or rebuilds a lost index. mu is held.
func (s *Store) openIndex(ctx context.Context) error {
	if value, err := s.index.Get(totalsKey); err == nil {
		_, err = binary.Decode([]byte(value), binary.BigEndian, &s.saved)
		return err
	}
	return s.index.Rebuild(func() error {
		s.saved, s.both = totals{}, totals{}
		defer s.indexTotals()
		return s.scan(ctx, s.o.State, func(refs []*ref) error {
			for _, r := range refs {
				s.enter(r, r.file.path)
			}
			return nil
		})
	})
}

func (s *Store) indexTotals() {
	encoded, _ := binary.Append(nil, binary.BigEndian, s.saved) // its size is fixed
	s.index.Set(totalsKey, string(encoded))
}

// view calls read with mu held. A lost index reads as empty, so view checks it afterwards, and if necessary rebuilds it
// and calls read again. read must therefore reset its results.
func (s *Store) view(read func() error) error {
	s.mu.RLock()
	err := read()
	ready := s.index.Ready()
	s.mu.RUnlock()
	if ready {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.openIndex(context.Background()); err != nil { // no caller's context, since all callers wait for it
		return fmt.Errorf("index in-place files: %w", err)
	}
	if err := read(); err != nil || s.index.Ready() {
		return err
	}
	return fmt.Errorf("index in-place files: %w", derived.ErrLost)
}

// enter adds r to the index. path is the one in the record of r's file. It returns the files at path, or nil if a
// rebuild has entered r already. mu is held.
func (s *Store) enter(r *ref, path string) *list {
	hash := r.hash()
	with := s.filesWith(hash)
	if with.find(r.file.id) >= 0 {
		return nil
	}
	prefix := r.cid.KeyString()[:r.cid.ByteLen()-len(hash)]
	with.push(member{r.file.id, string([]byte{byte(len(prefix))}) + prefix + string(r.encode())})
	if with.length == 1 {
		s.count(&s.saved, totals{Bytes: int64(r.blockSize())}, len(s.refs[hash]) > 0)
	}
	return s.countRefs(r.file.id, path, 1)
}

// strike undoes enter. mu is held.
func (s *Store) strike(r *ref, path string) {
	with := s.filesWith(r.hash())
	if i := with.find(r.file.id); i >= 0 {
		with.remove(i)
		if with.length == 0 {
			s.count(&s.saved, totals{Bytes: -int64(r.blockSize())}, len(s.refs[r.hash()]) > 0)
		}
		s.countRefs(r.file.id, path, -1)
	}
}

// countRefs changes the number of a file's references, and returns the files at its path.
func (s *Store) countRefs(id, path string, delta int) *list {
	at := s.filesAt(path)
	before := at.length
	if i := at.find(id); i < 0 {
		at.push(member{id, strconv.Itoa(delta)})
	} else if n := number(at.at(i).value) + delta; n > 0 {
		at.set(i, member{id, strconv.Itoa(n)})
	} else {
		at.remove(i)
	}
	s.count(&s.saved, totals{Paths: int64(min(at.length, 1) - min(before, 1))}, s.paths[path] > 0)
	return at
}

// holding returns those of files that hold a block, as members of the block's list.
func (s *Store) holding(files *list, hash string) (found []member) {
	with := s.filesWith(hash)
	for i := range files.length {
		if j := with.find(files.at(i).id); j >= 0 {
			found = append(found, with.at(j))
		}
	}
	return found
}

// indexedRef decodes a member of a block's list, without its file. The result is nil only if the index is lost.
func indexedRef(hash string, m member) *ref {
	if m.value == "" {
		return nil
	}
	end := 1 + int(m.value[0])
	c, _ := cid.Cast([]byte(m.value[1:end] + hash)) // enter took it from a CID
	return decodeRef(c, []byte(m.value[end:]))
}

// savedRef is indexedRef with the file. mu is held.
func (s *Store) savedRef(hash string, m member) (_ *ref, err error) {
	r := indexedRef(hash, m)
	if r == nil {
		return nil, derived.ErrLost
	}
	r.file = s.files.get(m.id)
	if r.file != nil {
		return r, nil
	}

	r.file, err = s.readFile(context.Background(), s.o.State, m.id)
	if err != nil {
		return nil, err
	}
	if r.file == nil {
		s.index.Drop() // the record was damaged since it was indexed
		return nil, derived.ErrLost
	}
	s.files.set(m.id, r.file)
	return r, nil
}
