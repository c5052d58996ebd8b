package cursor

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/trail"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// The bytes of a base are fixed, so a trail travels in commits that follow its horizon. They have marker.Trail, and
// remove values from a set in the root that never has any, so they change the state in no release. Each value is the
// horizon's ID, the trail's size and the piece's offset as varints, and a piece of the trail.

// trailSizeMax is in bytes. It is half of a transaction, and has room for some 500,000 stored cursors.
const trailSizeMax = edit.TransactionSizeMax / 2

// A trailSearch reads the commits after a horizon until it has that horizon's trail.
type trailSearch struct {
	horizon int
	read    int                      // commits
	pieces  map[commit.Author][]byte // of unfinished trails
	found   *trail.Trail
}

// Trail returns the trail of the compacted history, or nil if none has arrived.
func (f *Finder) Trail() (*trail.Trail, error) {
	if !f.doc.History.Compacted() {
		return nil, nil
	}
	return f.search.resume(f.doc)
}

// NeedsTrail reports whether a horizon has history on this replica, and no member has left its trail.
func (f *Finder) NeedsTrail(horizon commit.ID) (bool, error) {
	at, ok := f.doc.History.Number(horizon)
	if !ok || at == 0 || f.doc.Rules.IsLocked(at) {
		return false, nil
	}
	t, err := (&trailSearch{horizon: at}).resume(f.doc)
	return t == nil && err == nil, err
}

// resume continues the search through the sealed commits. It returns nil if they hold no trail.
func (s *trailSearch) resume(d *core.Doc) (*trail.Trail, error) {
	h := d.History
	commits := d.Reader()
	for n := s.horizon + 1 + s.read; s.found == nil && n < h.Count(); n++ {
		if commits.Marker(n) == marker.Trail && !d.IsVoid(n) {
			for _, op := range commits.Edits(n) {
				s.add(h.IDs[s.horizon], h.AuthorOf(n), op)
			}
		}
		if commits.Err != nil {
			return nil, commits.Err
		}
		s.read++
	}
	return s.found, nil
}

// add takes an operation if it holds the next piece of an author's trail.
func (s *trailSearch) add(horizon commit.ID, author commit.Author, op commit.Op) {
	if op.Code != commit.OpRemove || s.found != nil {
		return
	}
	value, _ := commit.Value(op.Data).([]byte)
	r := pack.NewReader(value)
	id := r.Bytes(len(horizon))
	size := r.UpTo(trailSizeMax)
	offset := r.UpTo(len(s.pieces[author]))
	if r.Err() != nil || commit.ID(id) != horizon {
		return
	}
	if s.pieces == nil {
		s.pieces = make(map[commit.Author][]byte)
	}
	data := append(s.pieces[author][:offset], r.Bytes(r.Len())...)
	s.pieces[author] = data
	if len(data) >= size {
		delete(s.pieces, author)
		s.found, _ = trail.Decode(data) // a malformed one counts as none, so the next writer leaves another
	}
}
