package addrbook

import (
	"log/slog"
	"testing"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

func TestStrangerLastsUntilTheSecondPrune(t *testing.T) {
	s := store.New(ds.NewMapDatastore(), slog.New(slog.DiscardHandler))
	open := func() *Book {
		b, err := Open(t.Context(), s, nil, commit.Author{1})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	member, stranger := commit.Author{2}, commit.Author{3}
	for _, a := range []commit.Author{member, stranger} {
		if err := open().Remember(t.Context(), roster.AddrInfo(a, []string{"/ip4/127.0.0.1/tcp/1"})); err != nil {
			t.Fatal(err)
		}
	}
	var suspects map[commit.Author]bool
	for round, want := range []int{1, 0} {
		suspects = open().Prune(t.Context(), func(a commit.Author) bool { return a == member }, suspects)
		if b := open(); len(b.Get(member)) != 1 || len(b.Get(stranger)) != want {
			t.Errorf("round %d: member at %v, stranger at %v", round, b.Get(member), b.Get(stranger))
		}
	}
}
