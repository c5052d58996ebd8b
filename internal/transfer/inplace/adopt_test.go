package inplace

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// saveEach records a file for each leaf. The files do not exist, and their IDs are in the order of the leaves.
func saveEach(t *testing.T, s *Store, leaves []block.Block) (files []*File) {
	for i, b := range leaves {
		f := &File{store: s, id: formatID(int64(i), "A"), path: fmt.Sprint("/files/", i)}
		must.Succeed(t, f.Add(b, 0))
		files = append(files, f)
	}
	must.Succeed(t, s.Save(t.Context(), files...))
	return files
}

func TestAdoptHoldsOneBatchAndLooksUpNoFile(t *testing.T) {
	old, leaves := newRig(t), newLeaves(t, adoptedMax+100)
	saveEach(t, old.store, leaves)
	s := open(t, newState())

	old.reads = 0
	var batches []int
	must.Succeed(t, s.Adopt(t.Context(), old, true, func(cids []cid.Cid) error {
		batches = append(batches, len(s.refs)+len(cids))
		return nil
	}))
	if !slices.Equal(batches, []int{adoptedMax, 100}) || old.reads != 2 {
		t.Errorf("%v references were in memory at a time, after %d queries and lookups", batches, old.reads)
	}
	if files, _ := s.Count(); files != len(leaves) {
		t.Errorf("%d of %d files were adopted", files, len(leaves))
	}
}

// A crash between the two steps of a Save leaves the replaced reference in the state.
func TestAdoptPrefersTheLaterReferenceAcrossBatches(t *testing.T) {
	state, leaves := newState(), newLeaves(t, adoptedMax)
	stale := saveEach(t, open(t, state), leaves)[0]
	later := &File{store: open(t, newState()), id: newID(), path: stale.path, stamp: stamp{Size: leafSize}}
	must.Succeed(t, later.Add(leaves[0], 0))
	changes, err := later.appendChanges(t.Context(), nil)
	must.Succeed(t, err)
	for _, c := range changes {
		must.Succeed(t, state.Put(t.Context(), ds.RawKey(c.key), c.value))
	}

	s := open(t, newState())
	must.Succeed(t, s.Adopt(t.Context(), state, true, func([]cid.Cid) error { return nil }))
	if files := s.At(stale.path); len(files) != 1 || files[0].stamp != later.stamp {
		t.Errorf("the files at the path are %v, want the later one alone", files)
	}
}

func TestSweepSkipsOnlyTheFileWhoseRecordIsLost(t *testing.T) {
	state, leaves := newState(), newLeaves(t, 3)
	s := open(t, state)
	files := saveEach(t, s, leaves)
	must.Succeed(t, state.Delete(t.Context(), ds.RawKey(filesPrefix+files[1].id)))

	var met []cid.Cid
	must.Succeed(t, s.Sweep(t.Context(), Attributes, func(c cid.Cid) bool { met = append(met, c); return false }, nil))
	if want := []cid.Cid{leaves[0].Cid(), leaves[2].Cid()}; !slices.Equal(met, want) {
		t.Errorf("met %v, want %v", met, want)
	}
}
