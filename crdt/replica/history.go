package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
)

// At returns a private, read-only copy of the document at a version: see [crdt.Doc.At]. It
// replays the version's commits. It also accepts the versions from Recoverable.
func (d *Doc) At(ctx context.Context, heads ...commit.ID) (*crdt.Doc, error) {
	return d.stored.At(ctx, heads...)
}

// History yields the commits after a version, or all commits, with their changes: see
// [crdt.Doc.Log]. Commits that arrive during the iteration are omitted.
func (d *Doc) History(ctx context.Context, since ...commit.ID) iter.Seq2[crdt.Entry, error] {
	since = slices.Clone(since)
	return func(yield func(crdt.Entry, error) bool) {
		core, err := d.stored.OpenCopy(ctx)
		if err != nil {
			yield(crdt.Entry{}, err)
			return
		}
		next, stop := iter.Pull2(core.Log(since...))
		defer stop()
		for {
			var e crdt.Entry
			more := true
			err := d.stored.GuardCopy(func() (err error) { e, err, more = next(); return errors.Join(err, ctx.Err()) })
			if !more || !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// Diff returns the changes since a version: see [crdt.Doc.Diff].
func (d *Doc) Diff(ctx context.Context, since ...commit.ID) ([]crdt.Delta, error) {
	if d.stored.InUpdate() {
		return nil, fmt.Errorf("read document %s: %w", d.id, ErrInUpdate)
	}
	// Diffing recent commits costs less than opening a copy, so it is done under the lock.
	var deltas []crdt.Delta
	near := false
	err := d.stored.Use(ctx, func(s *stored.State) (err error) {
		near = s.Core.Near(since...)
		if near {
			deltas, err = s.Core.Diff(since...)
		}
		return err
	})
	if near || err != nil {
		return deltas, err
	}
	err = d.stored.WithCopy(ctx, func(core *crdt.Doc) (err error) { deltas, err = core.Diff(since...); return err })
	return deltas, err
}

// Fork creates a document with d's content, at the version heads if given, and without its
// history: see [crdt.Doc.Fork]. name may be "". This node's author is its manager and only
// member. Forking a version from Recoverable recovers work that a removed manager has voided.
//
// The copy is not encrypted, so Fork refuses a private document with [crdt.ErrVersion]: use ForkPrivate.
func (d *Doc) Fork(ctx context.Context, name string, heads ...commit.ID) (*Doc, error) {
	if d.Private() {
		return nil, fmt.Errorf("fork %s: the copy of a private document must be private too (doc fork --private, Doc.ForkPrivate): %w", d.id, cmp.Or(d.stored.Alive(), crdt.ErrVersion))
	}
	return d.fork(ctx, name, heads, false, func(core *crdt.Doc) ([]block.Block, crdt.Head, error) {
		return core.Fork(d.replica.o.Key, genesis(nil))
	})
}

// ForkPrivate is Fork for a private copy of a document of either version. It migrates a document of version 1, and it
// is the only way to change a recovery key. This device owns the copy; other members come only from o.
//
// The error is [crdt.ErrLocked] if the copy would lack commits that still wait for their key.
func (d *Doc) ForkPrivate(ctx context.Context, name string, o PrivateOptions, heads ...commit.ID) (*Doc, error) {
	return d.fork(ctx, name, heads, true, func(core *crdt.Doc) ([]block.Block, crdt.Head, error) {
		if err := d.checkReadable(core); err != nil {
			return nil, crdt.Head{}, err
		}
		return core.ForkPrivate(d.replica.o.Key, d.replica.privateGenesis(o))
	})
}

// checkReadable refuses a fork that would lack commits. A removed member receives no more keys, and may copy the readable part.
func (d *Doc) checkReadable(core *crdt.Doc) error {
	if core.Locked() > 0 && (core.Role(d.replica.author) > commit.None || len(core.View()) == 0) {
		return fmt.Errorf("fork %s: this device cannot read %d commits: %w", d.id, core.Locked(), crdt.ErrLocked)
	}
	return nil
}

// fork stores the commits that write makes of a version.
func (d *Doc) fork(ctx context.Context, name string, heads []commit.ID, private bool, write func(*crdt.Doc) ([]block.Block, crdt.Head, error)) (*Doc, error) {
	r := d.replica
	var blocks []block.Block
	var head crdt.Head
	err := d.stored.WithCopy(ctx, func(core *crdt.Doc) (err error) {
		if len(heads) > 0 {
			core, err = d.stored.ReadVersion(ctx, core, heads)
		}
		if err == nil {
			blocks, head, err = write(core)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	id, _ := commit.IDOf(blocks[0].Cid())
	fork, _, err := r.ensure(ctx, id, name, store.History{Private: private, Blocks: blocks, Heads: []crdt.Head{head}})
	if err != nil || len(heads) == 0 {
		return fork, err
	}
	if err := d.stored.MarkForked(ctx, heads); err != nil { // the fork is there all the same
		r.log.Info("mark saved version as forked", "doc", d.id, "err", err)
	}
	return fork, nil
}

// From returns the document and heads that d was forked from. ok is false if d is not a fork.
func (d *Doc) From(ctx context.Context) (id commit.ID, heads []commit.ID, ok bool, err error) {
	err = d.stored.Use(ctx, func(s *stored.State) error { id, heads, ok, err = s.Core.From(); return err })
	return id, heads, ok, err
}

// Undo reverts this node's latest commit that is not yet undone: see [crdt.Doc.Undo]. It
// returns the new commit, or the last of several, once on disk. If there is nothing to undo,
// the error is [crdt.ErrMissing].
func (d *Doc) Undo(ctx context.Context) (commit.ID, error) {
	return d.stored.CommitGenerated(ctx, func(s *stored.State) error { return s.AsUser(s.Core.Undo) })
}

// Redo reverts the last Undo: see [crdt.Doc.Redo].
func (d *Doc) Redo(ctx context.Context) (commit.ID, error) {
	return d.stored.CommitGenerated(ctx, func(s *stored.State) error { return s.AsUser(s.Core.Redo) })
}

// Export writes the document, with all its history, as one CAR: see package archive.
// A Write that blocks is abandoned when ctx ends or the replica is closed.
func (d *Doc) Export(ctx context.Context, w io.Writer) (err error) {
	if err := d.stored.Alive(); err != nil {
		return fmt.Errorf("export %s: %w", d.id, err)
	}
	ctx, admitted, err := d.replica.calls.Admit(ctx)
	if err != nil {
		return fmt.Errorf("export %s: %w", d.id, err)
	}
	defer admitted.End(&err)
	return d.stored.WithCopy(ctx, func(core *crdt.Doc) error {
		if core.Len() == 0 {
			return fmt.Errorf("export %s: %w", d.id, ErrEmpty)
		}
		checkpoints, err := packer.Checkpoints(ctx, d.replica.store, d.id, core)
		if err != nil {
			return err
		}
		return archive.WriteWithCheckpoints(ctxio.Writer(ctx, w), core, stored.NewBlockCache(d.replica.store), checkpoints)
	})
}

// Recoverable returns the versions that this node saved because later commits voided its own edits,
// or came from a removed manager. Each is a list of heads: At reads the version, and Fork makes a
// new document of it and takes it off this list. Restarts and Compact do not remove them.
func (d *Doc) Recoverable(ctx context.Context) ([][]commit.ID, error) {
	return d.stored.Recoverable(ctx)
}
