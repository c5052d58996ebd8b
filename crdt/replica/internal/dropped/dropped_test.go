package dropped_test

import (
	"testing"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/dropped"
)

func TestRecordKeepsTheLatestCommits(t *testing.T) {
	records, doc := dropped.Records{Store: ds.NewMapDatastore()}, commit.ID{1}
	ids := make([]commit.ID, dropped.CommitsMax+1)
	for i := range ids {
		ids[i] = commit.ID{byte(i), byte(i >> 8), 1}
	}
	for _, part := range [][]commit.ID{ids[:2], ids[2:]} {
		if err := records.Add(t.Context(), doc, part); err != nil {
			t.Fatal(err)
		}
	}
	for i, want := range map[int]bool{0: false, 1: true, dropped.CommitsMax: true} {
		if has, err := records.Has(t.Context(), doc, ids[i:i+1]); has != want || err != nil {
			t.Errorf("commit %d: got %v, %v, want %v", i, has, err, want)
		}
	}
}
