package inplace

import (
	"context"
	"io"
	"os"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// lagging places each block only when the next one comes, as the batches of an add lag behind its files.
type lagging struct {
	adder *Adder
	held  []block.Block
}

func (l *lagging) Put(ctx context.Context, blocks ...block.Block) error {
	_, err := l.adder.Place(ctx, l.held)
	l.held = blocks
	return err
}

func TestALargeAddKeepsFewFilesInMemory(t *testing.T) {
	state, next := newState(), new(lagging)
	s := open(t, state)
	next.adder = s.NewAdder(next)
	next.adder.placedMax = 10
	leaves := newLeaves(t, 110)
	for i := 0; i < len(leaves); i += 2 {
		f, err := os.Open(write(t, leaves[i:i+2]))
		must.Succeed(t, err)
		must.Succeed(t, next.adder.File(f, func(to block.Putter, _ io.Reader) error {
			must.Succeed(t, to.Put(t.Context(), leaves[i]))
			return to.Put(t.Context(), leaves[i+1])
		}))
		must.Succeed(t, f.Close())
		if len(s.paths) > 11 {
			t.Fatalf("%d files are unsaved", len(s.paths))
		}
	}
	must.Succeed(t, next.Put(t.Context()))
	must.Succeed(t, next.adder.Commit(t.Context()))
	s = open(t, state)
	for i, b := range leaves {
		if !serves(t, s, b) {
			t.Errorf("leaf %d is lost", i)
		}
	}
}
