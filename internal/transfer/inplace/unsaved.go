package inplace

import (
	"maps"
	"slices"
)

// link makes an unsaved reference readable. mu is held.
func (s *Store) link(r *ref) {
	f, hash := r.file, r.hash()
	s.used.Store(true)
	if len(f.refs) == 0 {
		f.refs = make(map[string]*ref)
		s.countFiles(f.path, 1)
	}
	if len(s.refs[hash]) == 0 {
		s.count(&s.unsaved, totals{Bytes: int64(r.blockSize())}, s.filesWith(hash).length > 0)
	}
	f.refs[hash] = r
	s.refs[hash] = append(s.refs[hash], r)
	s.o.Stored(r.cid)
	s.refsPeak = max(s.refsPeak, len(s.refs))
}

// unlink undoes link. mu is held.
func (s *Store) unlink(r *ref) {
	f, hash := r.file, r.hash()
	if f.refs[hash] != r {
		return
	}

	delete(f.refs, hash)
	if len(f.refs) == 0 {
		f.refs = nil
		s.countFiles(f.path, -1)
	}

	// Close the gap from the front, which moves nothing in the usual case that the oldest goes first.
	if all := s.refs[hash]; len(all) > 1 {
		copy(all[1:], all[:slices.Index(all, r)])
		all[0], s.refs[hash] = nil, all[1:]
		return
	}
	delete(s.refs, hash)
	s.count(&s.unsaved, totals{Bytes: -int64(r.blockSize())}, s.filesWith(hash).length > 0)

	// A map never shrinks, so copy the maps once most of their entries are gone.
	if len(s.refs) < s.refsPeak/8 {
		s.refs, s.paths, s.refsPeak = maps.Collect(maps.All(s.refs)), maps.Collect(maps.All(s.paths)), len(s.refs)
	}
}

// countFiles changes, by one, the number of files at path that have unsaved references. mu is held.
func (s *Store) countFiles(path string, delta int) {
	before := len(s.paths)
	s.paths[path] += delta
	if s.paths[path] == 0 {
		delete(s.paths, path)
	}
	if len(s.paths) != before {
		s.count(&s.unsaved, totals{Paths: int64(delta)}, s.filesAt(path).length > 0)
	}
}

// count adds delta to t, which is the saved or the unsaved totals. inBoth says that the other kind of reference has
// that path or block too.
func (s *Store) count(t *totals, delta totals, inBoth bool) {
	t.Paths += delta.Paths
	t.Bytes += delta.Bytes
	if inBoth {
		s.count(&s.both, delta, false)
	}
}
