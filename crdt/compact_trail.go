package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/trail"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// The bytes of a base are fixed, so a trail travels in commits that follow its horizon. They are marked like a
// migration, and remove values from a set in the root that never has any, so they change the state in no release. Each
// value is the horizon's ID, the trail's size and the piece's offset as varints, and a piece of the trail.
const trailMark = "$trail"

const (
	// trailCommitsMax is the number of dropped commits that a trail keeps although the document does not name them.
	// Each takes 10 bytes, and about 4 more for each of its edits of a text.
	trailCommitsMax = 32 << 10
	// trailSizeMax is in bytes. It is half of a transaction, and has room for some 500,000 stored cursors.
	trailSizeMax = TransactionSizeMax / 2
)

// NeedsTrail reports whether a horizon has history on this replica, and no member has called [Doc.LeaveTrail] for it.
func (d *Doc) NeedsTrail(horizon commit.ID) (bool, error) {
	at, ok := d.history.number(horizon)
	if !ok || at == 0 || d.history.private.isLocked(at) {
		return false, nil
	}
	t, err := d.searchTrail(&trailSearch{horizon: at})
	return t == nil && err == nil, err
}

// LeaveTrail makes commits that keep cursors valid on every replica that drops the history before a horizon, or starts
// from its base. They cover the latest 32,768 commits up to the horizon, and all versions that are stored in the
// document: as the text of their IDs, or as the first 8 bytes or more. They hold no deleted content.
//
// Call it after Retire, and seal as for Undo. It replays the commits up to the horizon.
func (d *Doc) LeaveTrail(horizon commit.ID) error { return d.leaveTrail(horizon, trailCommitsMax) }

func (d *Doc) leaveTrail(horizon commit.ID, latest int) error {
	return d.Transact(func(tx *Tx) error {
		data, err := d.encodeTrail(horizon, latest)
		if err != nil {
			return fmt.Errorf("keep the cursors of %s: %w", d.id, err)
		}
		tx.mark = trailMark
		header := pack.AppendUint(horizon[:], len(data))
		for offset := 0; offset < len(data); offset += pieceMax {
			piece := data[offset:min(offset+pieceMax, len(data))]
			tx.Members(trailMark).Remove(slices.Concat(pack.AppendUint(header, offset), piece))
		}
		return nil
	})
}

// encodeTrail returns the trail up to a horizon. It keeps fewer of the latest commits if they do not fit.
func (d *Doc) encodeTrail(horizon commit.ID, latest int) ([]byte, error) {
	version, err := d.version([]commit.ID{horizon})
	if err != nil {
		return nil, err
	}
	past, err := d.at(version, d.source(nil))
	if err != nil {
		return nil, err
	}
	earlier, err := d.baseTrail()
	if err != nil {
		return nil, err
	}
	whole := trail.Join(earlier, past.outline())
	content := slices.Concat(encodeFolded(past.root.fold(nil, past.history)), encodeFolded(d.root.fold(nil, d.history)))
	for ; latest > 0; latest /= 2 {
		if data := whole.Prune(latest, content).Encode(); len(data) <= trailSizeMax {
			return data, nil
		}
	}
	return nil, fmt.Errorf("they need more than %d bytes; remove some cursors or texts: %w", trailSizeMax, ErrFull)
}

// outline returns the trail of all commits that the replica has.
func (d *Doc) outline() *trail.Trail {
	h := d.history
	t := &trail.Trail{Sequences: make(map[string][]trail.Run)}
	undoneBy := make(map[int]int)
	for n, id := range h.ids {
		t.Nodes = append(t.Nodes, trail.Node{Key: trail.KeyOf(id), Parents: h.graph.Parents(nil, n)})
		for _, target := range h.undos[n] {
			undoneBy[target] = n
		}
	}
	edits := h.trailEdits()
	d.root.walk(func(o *object) {
		if !o.name.ordered() || !o.content.live() {
			return
		}
		var runs []trail.Run
		for _, l := range o.order().seq.Lifetimes(&h.graph, h) {
			r := trail.Run{N: l.N, Insert: edits[max(l.Inserted, 0)]}
			for _, n := range l.Deleted {
				r.Deletes = append(r.Deletes, edits[n])
			}
			runs = append(runs, r)
		}
		trail.LinkCopies(runs, undoneBy)
		t.Sequences[pathKey(o.names())] = runs
	})
	return t
}

// trailEdits returns, for each commit, the first change of membership that has voided it, and the one that has restored
// it for good.
func (h *history) trailEdits() []trail.Edit {
	edits := make([]trail.Edit, h.graph.Len())
	for n := range edits {
		edits[n] = trail.Edit{By: n, Voided: trail.None, Restored: trail.None}
	}
	changes := append(h.membershipChanges(), h.graph.Len()-1)
	for _, change := range changes {
		void := h.voidGiven(change)
		for n := range edits {
			switch e := &edits[n]; {
			case sortedHas(void, n) && e.Voided == trail.None:
				e.Voided = change
			case sortedHas(void, n):
				e.Restored = trail.None
			case e.Voided != trail.None && e.Restored == trail.None && h.graph.Contains([]int{change}, e.Voided):
				e.Restored = change
			}
		}
	}
	return edits
}

// voidGiven returns the commits that are void by the membership as of commit n, be they its ancestors or not, ascending.
func (h *history) voidGiven(n int) []int {
	version := []int{n}
	if h.private == nil {
		return slices.DeleteFunc(h.Void(h.graph.Heads()), func(c int) bool { return !h.isVoid(version, c) })
	}
	void := h.voidIn(h.viewAt(version))
	return slices.Sorted(slices.Values(slices.Concat(void, h.frozen(version, void))))
}

// A trailSearch reads the commits after a horizon until it has that horizon's trail.
type trailSearch struct {
	horizon int
	read    int                      // commits
	pieces  map[commit.Author][]byte // of unfinished trails
	found   *trail.Trail
}

// baseTrail returns the trail of the compacted history, or nil if none has arrived.
func (d *Doc) baseTrail() (*trail.Trail, error) {
	if d.base == nil {
		return nil, nil
	}
	return d.searchTrail(&d.history.baseTrail)
}

// searchTrail continues a search through the sealed commits. It returns nil if they hold no trail.
func (d *Doc) searchTrail(s *trailSearch) (*trail.Trail, error) {
	h := d.history
	f := &rollback{doc: d, from: d.source(nil)}
	for n := s.horizon + 1 + s.read; s.found == nil && n < d.count(); n++ {
		if f.markOf(n) == trailMark && !h.isVoid(h.graph.Heads(), n) {
			for _, op := range f.edits(n) {
				s.add(h.ids[s.horizon], h.authorOf(n), op)
			}
		}
		if f.err != nil {
			return nil, f.err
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
