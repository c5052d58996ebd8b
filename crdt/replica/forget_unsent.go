package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// ForgetIfSent is [Replica.Forget], unless the other members and keepers would lose something. It offers them this
// device's edits for a few seconds, and fails with an [UnsentError] if none is known to have those and the attachments.
// Nobody confirms the commits of a public document, so that is refused while its last one is this device's.
//
// A document without other members or keepers is forgotten in any case, and so is a damaged one, and one from which this
// device was removed.
func (r *Replica) ForgetIfSent(ctx context.Context, nameOrID string) error {
	d, err := r.findLocal(ctx, nameOrID)
	if err == nil && !d.place.HasDocs(ctx) { // Forget refuses that
		err = d.checkSent(ctx)
	}
	if err != nil {
		return fmt.Errorf("forget document %q: %w", HideTickets(nameOrID), err)
	}
	return r.Forget(ctx, nameOrID)
}

// ForgetIfSent is [Workspace.Forget] on the terms of [Replica.ForgetIfSent], which hold for the trash too.
func (w *Workspace) ForgetIfSent(ctx context.Context) error {
	err := w.inner.Call(ctx, "forget", func(ctx context.Context, l *workspace.Listing) error {
		return w.checkSent(ctx, l, slices.Concat([]*spaces.Doc{w.inner.Index()}, w.inner.InUse(ctx, l), w.inner.InTrash(ctx, l)))
	})
	if err != nil {
		return err
	}
	return w.Forget(ctx)
}

// checkSent fails if only this device is known to have a part of some documents.
func (w *Workspace) checkSent(ctx context.Context, l *workspace.Listing, docs []*spaces.Doc) error {
	if _, removed := w.index.Removed(); removed || w.inner.IsAlone() || w.index.IsKeeper() {
		return nil
	}

	// The others have dropped a spared document, whatever they have had of it.
	doubtful := slices.DeleteFunc(slices.Clone(docs), func(doc *spaces.Doc) bool {
		d := w.index.replica.byID(doc.ID())
		return d == nil || (!w.inner.IsSpared(ctx, l, d.id) && d.hasSentCommits(ctx))
	})
	undelivered := w.offerBriefly(ctx, l, doubtful)
	if unsent := slices.Concat(undelivered, w.withUnsent(ctx, without(docs, undelivered))); len(unsent) > 0 {
		return &UnsentError{w.inner.Entries(l, unsent)}
	}
	return ctx.Err()
}

// checkSent is that of Workspace for one document.
func (d *Doc) checkSent(ctx context.Context) error {
	r := d.replica
	if w := r.exportWorkspace(d.place.FindWorkspace(ctx)); w != nil {
		return w.inner.Call(ctx, "check", func(ctx context.Context, l *workspace.Listing) error {
			return w.checkSent(ctx, l, []*spaces.Doc{d.place})
		})
	}

	isShared, err := stored.Query(ctx, &d.stored, func(s *stored.State) bool {
		return s.Core.Role(r.author) != commit.None && len(otherDevices(s.Core, r.author)) > 0
	})
	if _, removed := d.Removed(); removed || d.IsKeeper() || d.stored.Damage() != nil { // forgetting is a remedy for damage
		return nil
	}
	if err != nil || !isShared {
		return err
	}

	unsent := &UnsentError{[]WorkspaceDoc{{ID: d.id, Name: d.name}}}
	brief, cancel := context.WithTimeout(ctx, deliveryTime)
	defer cancel()
	isSent := d.hasSentCommits(ctx)
	if !isSent && !d.Private() {
		return fmt.Errorf("%w; nobody confirms those of a public document, so check on another device", unsent)
	}
	isSent = isSent || d.WaitDelivered(brief) == nil
	if !isSent || (r.o.HasUnsent != nil && r.o.HasUnsent(brief, d)) {
		return cmp.Or[error](ctx.Err(), unsent)
	}
	return ctx.Err()
}

// hasSentCommits reports whether others are known to have all commits, without asking them. It is true for a damaged
// document, which has none to send.
func (d *Doc) hasSentCommits(ctx context.Context) bool {
	if p, ok := d.asPrivate(); ok {
		hasHad := func(device commit.Author) bool {
			return len(d.replica.mesh.Behind(device, []*meshsync.Doc{p.mesh}, nil)) == 0
		}
		if circle := p.mesh.Circle(); circle != nil && slices.ContainsFunc(circle.Devices, hasHad) {
			return true
		}
	}

	// The author of a commit has had all its ancestors.
	isSent, err := stored.Query(ctx, &d.stored, func(s *stored.State) bool {
		others := otherDevices(s.Core, d.replica.author)
		heads, err := s.Core.Heads() // it fails while an edit of this device is open
		return err == nil && !slices.ContainsFunc(heads, func(h crdt.Head) bool {
			author, _ := s.Core.AuthorOf(h.ID)
			return !slices.Contains(others, author)
		})
	})
	if err != nil {
		return d.stored.Damage() != nil
	}
	return isSent
}

// otherDevices returns a document's members and keepers, without one. The recovery key is no device.
func otherDevices(core *crdt.Doc, me commit.Author) (others []commit.Author) {
	for device, role := range core.Members() {
		if device != me && role != commit.Recovery {
			others = append(others, device)
		}
	}
	return others
}
