package attach

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// releasedPrefix and a root are an empty key: a forgotten document has listed it, and its blocks await their removal. The key
// outlasts a restart, since an app may be closed right after it has emptied its trash.
const releasedPrefix = "/attachmentreleased"

// noteReleased has RunFreeing remove the attachments of a forgotten document.
func (s *Set) noteReleased(ctx context.Context, roots []cid.Cid) {
	for _, root := range roots {
		if err := s.o.State.Put(ctx, ds.NewKey(releasedPrefix).ChildString(root.String()), nil); err != nil {
			s.o.Logger.Warn("cannot note the attachments of a forgotten document; a garbage collection frees them", "err", err)
			break
		}
	}
	notify.Send(s.released)
}

// RunFreeing removes the attachments of forgotten documents, until ctx ends. Unlike a garbage collection it touches no other
// block. It needs Options.Free.
func (s *Set) RunFreeing(ctx context.Context) error {
	for {
		if err := s.freeReleased(ctx); err != nil && ctx.Err() == nil {
			s.o.Logger.Warn("cannot free the attachments of forgotten documents; the next start tries again", "err", err)
		}
		select {
		case <-s.released:
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *Set) freeReleased(ctx context.Context) error {
	var keys []ds.Key
	for e, err := range ds.QueryIter(ctx, s.o.State, query.Query{Prefix: releasedPrefix, KeysOnly: true}) {
		if err != nil {
			return err
		}
		keys = append(keys, ds.RawKey(e.Key))
	}

	var failed error
	for _, key := range keys {
		root, _ := cid.Decode(key.BaseNamespace()) // a malformed key names nothing
		if err := s.free(ctx, root); err != nil {
			failed = errors.Join(failed, fmt.Errorf("free attachment %s: %w", root, err))
			continue
		}
		if err := s.o.State.Delete(ctx, key); err != nil {
			return err
		}
	}
	return failed
}

// free removes the blocks of an attachment, unless a document still lists it.
func (s *Set) free(ctx context.Context, root cid.Cid) error {
	if !root.Defined() {
		return nil
	}
	s.Load()
	if s.damage != nil { // an unreadable list may have it
		return s.damage
	}
	if err := s.settle(ctx, root); err != nil || s.Has(ctx, root) {
		return err
	}

	var blocks []cid.Cid
	store := s.o.Collector.Store()
	err := dag.Walker{Blocks: store, Size: store.Size}.Walk(ctx, root, func(n *dag.Node) error {
		if n.State != dag.Inline && !n.Absent() {
			blocks = append(blocks, n.Cid)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.Reverse(blocks) // children go first, so that a call after a crash finds the rest
	return s.o.Collector.Discard(ctx, blocks)
}
