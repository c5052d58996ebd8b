package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// LateWork is the edits of a removed or demoted device that its remover had not seen. They stay, since a writer or keeper
// had accepted them. To discard them, repeat the removal with their Cut.
type LateWork struct {
	Doc       WorkspaceDoc // a single document or an index has its local name here
	Workspace commit.ID    // of a workspace's index or document, else zero
	crdt.LateWork
}

// LateWork returns the late work in this document since its last compaction. It can arrive with any change.
func (d *Doc) LateWork(ctx context.Context) ([]LateWork, error) {
	if d.isUndisputed() {
		return nil, cmp.Or(d.stored.Alive(), ctx.Err())
	}
	late, err := stored.Query(ctx, &d.stored, func(s *stored.State) []crdt.LateWork { return s.Core.LateWork() })
	if err != nil || len(late) == 0 {
		return nil, err
	}
	var index commit.ID
	if w := cmp.Or(d.place.Indexed(), d.place.Workspace()); w != nil {
		index = w.Index().ID()
	}
	return convert(late, func(w crdt.LateWork) LateWork { return LateWork{WorkspaceDoc{ID: d.id, Name: d.Name()}, index, w} }), nil
}

// LateWork is [Doc.LateWork] for the index and all documents that are here.
func (w *Workspace) LateWork(ctx context.Context) (list []LateWork, err error) {
	err = w.inner.Call(ctx, "check", func(ctx context.Context, _ *workspace.Listing) (err error) {
		if list, err = w.index.LateWork(ctx); err != nil {
			return err
		}
		inDocs, err := w.inner.LateWork(ctx)
		list = append(list, convert(inDocs, func(x spaces.LateWork) LateWork { return LateWork{x.Doc, w.index.id, x.LateWork} })...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// isUndisputed reports whether the document is known to have neither lost nor late work, so that a list of thousands
// need not load them.
func (d *Doc) isUndisputed() bool {
	p, ok := d.asPrivate()
	return ok && !d.stored.IsWriting() && p.mesh.IsUndisputed()
}

// reportLateWork tells a manager by the log that a change has brought late work.
func (d *Doc) reportLateWork(ctx context.Context, turn stored.Turn, c *stored.Change) {
	var late []crdt.LateWork
	err := turn.Use(ctx, func(s *stored.State) error {
		isManager := inspect.HasRepeats(s.Core) && s.Core.Role(d.replica.author) >= commit.Manage
		if isManager && slices.ContainsFunc(slices.Concat(c.Report.Applied, c.Own), isRepeat) {
			late = s.Core.LateWork()
		}
		return nil
	})
	if err != nil {
		return
	}
	for _, w := range late {
		d.replica.log.Warn("edits of a removed or demoted member stay, since another member had accepted them",
			"doc", d.id, "member", w.Device, "edits", len(w.Edits), "accepted-by", w.By, "cut", w.Cut)
	}
}

func isRepeat(b block.Block) bool {
	c, _, err := commit.Decode(b)
	if err != nil || !c.Extended {
		return false
	}
	if c.Envelope == nil {
		ops, err := commit.ParseOps(c.Ops)
		return err == nil && slices.ContainsFunc(ops.Document, func(op commit.Op) bool { return op.Code == commit.OpRepeat })
	}
	control, err := commit.ParseControl(c)
	return err == nil && control.Repeat != nil
}

// cutWorkspace is Remove with a cut, for an index.
func (d *Doc) cutWorkspace(ctx context.Context, who commit.Author, o RemoveOptions) (Removal, error) {
	w := d.replica.exportWorkspace(d.place.Indexed())
	if w == nil {
		return Removal{}, fmt.Errorf("remove a member from %s: %w", d.id, ErrUnknown)
	}
	removal, pending, err := w.Remove(ctx, who, WorkspaceRemoveOptions{Device: o.Device, Cut: o.Cut})
	if err == nil && slices.ContainsFunc(pending, func(d PendingDoc) bool { return d.Need == NeedKey }) {
		err = fmt.Errorf("the member is removed, but its work stays in the documents that it owns; repeat the removal from the workspace with the recovery key: %w", crdt.ErrRole)
	}
	return removal, err
}
