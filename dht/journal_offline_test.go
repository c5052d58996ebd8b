package dht_test

import (
	"context"
	"errors"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/dht"
)

// TestReconcile compares promises with blocks of which some are gone, some were never
// promised, and of one nobody can tell whether it is there.
func TestReconcile(t *testing.T) {
	ctx := t.Context()
	store := newStore()
	j := dht.NewJournal(store)
	sent, sentGone, waits, waitsGone := cidOf(t, "sent"), cidOf(t, "sent, gone"), cidOf(t, "waits"), cidOf(t, "waits, gone")
	unknown, pinned, pinnedGone := cidOf(t, "unknown"), cidOf(t, "pinned"), cidOf(t, "pinned, gone")
	err := errors.Join(
		j.Add(ctx, sent.Hash(), sentGone.Hash(), waits.Hash(), waitsGone.Hash(), unknown.Hash()),
		j.Finish(ctx, sent.Hash(), sentGone.Hash()),
	)
	if err != nil {
		t.Fatal(err)
	}
	errUnknown := errors.New("cannot tell")
	here := func(_ context.Context, c cid.Cid) (bool, error) {
		for _, x := range []cid.Cid{sentGone, waitsGone, pinnedGone} {
			if string(x.Hash()) == string(c.Hash()) {
				return false, nil
			}
		}
		if string(unknown.Hash()) == string(c.Hash()) {
			return false, errUnknown
		}
		return true, nil
	}
	p := dht.NewPromises(store)
	if err := p.Reconcile(ctx, []cid.Cid{pinned, pinnedGone, sent, pinned}, here); !errors.Is(err, errUnknown) {
		t.Errorf("reconcile: %v", err)
	}
	again := dht.NewJournal(store)
	if err := again.Load(ctx); err != nil {
		t.Fatal(err)
	}
	wantSizes(t, again, journalSizes{done: 1, todo: 3}) // sent; waits, unknown, pinned
	if err := p.Unprovide(ctx, unknown); err != nil {
		t.Fatal(err)
	}
	if err := p.Reconcile(ctx, nil, here); err != nil {
		t.Errorf("reconcile again: %v", err)
	}
}
