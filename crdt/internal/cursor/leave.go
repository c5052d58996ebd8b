package cursor

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/crdt/internal/trail"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// TrailCommitsMax is the number of dropped commits that a trail keeps although the document does not name them. Each
// takes 10 bytes, and about 4 more for each of its edits of a text.
const TrailCommitsMax = 32 << 10

// LeaveTrail makes the edits that carry the trail of a horizon. It covers some of the latest commits up to there, and
// all versions that the document stores.
func (f *Finder) LeaveTrail(tx *edit.Tx, horizon commit.ID, latest int) error {
	data, err := f.encodeTrail(horizon, latest)
	if err != nil {
		return fmt.Errorf("keep the cursors of %s: %w", f.doc.ID, err)
	}
	tx.Marker = marker.Trail
	set := tx.Path(nil, state.Name{Key: marker.Trail, Kind: commit.Set})
	header := pack.AppendUint(horizon[:], len(data))
	for offset := 0; offset < len(data); offset += state.PieceMax {
		piece := data[offset:min(offset+state.PieceMax, len(data))]
		tx.Put(set, commit.OpRemove, slices.Concat(pack.AppendUint(header, offset), piece))
	}
	return nil
}

// encodeTrail returns the trail up to a horizon. It keeps fewer of the latest commits if they do not fit.
func (f *Finder) encodeTrail(horizon commit.ID, latest int) ([]byte, error) {
	version, err := f.doc.History.Version([]commit.ID{horizon})
	if err != nil {
		return nil, err
	}
	past, err := f.doc.Replay(version)
	if err != nil {
		return nil, err
	}
	earlier, err := f.Trail()
	if err != nil {
		return nil, err
	}
	whole := trail.Join(earlier, outline(past))
	content := slices.Concat(past.State.Fold().Encode(), f.doc.State.Fold().Encode())
	for ; latest > 0; latest /= 2 {
		if data := whole.Prune(latest, content).Encode(); len(data) <= trailSizeMax {
			return data, nil
		}
	}
	return nil, fmt.Errorf("they need more than %d bytes; remove some cursors or texts: %w", trailSizeMax, edit.ErrFull)
}

// outline returns the trail of all commits that the replica has.
func outline(d *core.Doc) *trail.Trail {
	h := d.History
	t := &trail.Trail{Sequences: make(map[string][]trail.Run)}
	undoneBy := make(map[int]int)
	for n, id := range h.IDs {
		t.Nodes = append(t.Nodes, trail.Node{Key: trail.KeyOf(id), Parents: h.Graph.Parents(nil, n)})
		for _, target := range h.Undos[n] {
			undoneBy[target] = n
		}
	}
	edits := trailEdits(d)
	d.State.Root.Walk(func(o *state.Object) {
		if !o.Name.Ordered() || !o.Content.Live() {
			return
		}
		var runs []trail.Run
		for _, l := range o.Sequence().Lifetimes(&h.Graph, d.Rules) {
			r := trail.Run{N: l.N, Insert: edits[max(l.Inserted, 0)]}
			for _, n := range l.Deleted {
				r.Deletes = append(r.Deletes, edits[n])
			}
			runs = append(runs, withAbsences(r, l.Absences, edits))
		}
		trail.LinkCopies(runs, undoneBy)
		t.Sequences[state.PathKey(o.Names())] = runs
	})
	return t
}

// withAbsences returns a run in which each period of absence is a deletion that the undo at its end voids. The run stays
// as it is if void commits among these would make that wrong for the horizon.
func withAbsences(r trail.Run, absences []sequence.Absence, edits []trail.Edit) trail.Run {
	if absences == nil {
		return r
	}
	exact := trail.Run{N: r.N, Insert: r.Insert}
	for _, a := range absences {
		e := edits[a.From]
		if a.Until >= 0 {
			isReopened := edits[a.Until].IsVoid() && !e.IsVoid()
			e = trail.Edit{By: a.From, Voided: a.Until, Restored: trail.None}
			if isReopened {
				e.Restored = edits[a.Until].Voided
			}
		}
		exact.Deletes = append(exact.Deletes, e)
	}
	if exact.Survives() != r.Survives() {
		return r
	}
	return exact
}

// trailEdits returns, for each commit, the first change of membership that has voided it, and the one that has restored
// it for good.
func trailEdits(d *core.Doc) []trail.Edit {
	h := d.History
	edits := make([]trail.Edit, h.Graph.Len())
	for n := range edits {
		edits[n] = trail.Edit{By: n, Voided: trail.None, Restored: trail.None}
	}
	changes := append(d.Rules.Changes(), h.Graph.Len()-1)
	for _, change := range changes {
		void := d.Rules.VoidGiven(change)
		for n := range edits {
			switch e := &edits[n]; {
			case history.Has(void, n) && e.Voided == trail.None:
				e.Voided = change
			case history.Has(void, n):
				e.Restored = trail.None
			case e.Voided != trail.None && e.Restored == trail.None && h.Graph.Contains([]int{change}, e.Voided):
				e.Restored = change
			}
		}
	}
	return edits
}
