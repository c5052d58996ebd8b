package linked

import (
	"crypto/ed25519"
	"errors"
	"log/slog"
	"testing"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// empty is a library without documents.
type empty struct{ Library }

func (empty) Find(commit.ID) Doc { return nil }

func TestJoinHidesTheIndexBeforeItArrives(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	o := Options{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), Store: store.New(ds.NewMapDatastore(), log), Docs: empty{}, Logger: log}
	open := func() *Device {
		l, err := Open(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	id, refused := commit.ID{1}, errors.New("refused")
	err := open().Join(t.Context(), id, "", func() (Doc, error) {
		if !open().IsIndex(id) {
			t.Error("after a crash the index would be an ordinary document")
		}
		return nil, refused
	})
	if !errors.Is(err, refused) || open().IsLinked() {
		t.Errorf("a refused ticket: %v, linked %t", err, open().IsLinked())
	}
}
