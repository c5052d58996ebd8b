package replica

import (
	"context"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// deliveryTime is how long Workspace.Delivery waits for edits that are under way, and again for news of attachments.
const deliveryTime = 3 * time.Second

// WaitDelivered is [Doc.WaitDelivered] for the index and all documents that are here, without the trash, which the others may
// have emptied. Different members may have different documents. The error names those that have failed.
func (w *Workspace) WaitDelivered(ctx context.Context) error {
	return w.inner.Call(ctx, "deliver", w.deliverAll)
}

// WaitSent is [Workspace.WaitDelivered] for the attachments too. A keeper fetches those by itself, so the call waits for
// that as [Doc.WaitKept] does. A member may never fetch one, so without a keeper the error is an [UnsentError], once the
// edits are delivered.
func (w *Workspace) WaitSent(ctx context.Context) error {
	return w.inner.Call(ctx, "deliver", func(ctx context.Context, l *workspace.Listing) error {
		if err := w.deliverAll(ctx, l); err != nil {
			return err
		}
		unsent := w.withUnsent(ctx, w.inner.InUse(ctx, l))
		if len(unsent) == 0 {
			return ctx.Err()
		}
		if !slices.ContainsFunc(w.inner.Team().Members, roster.IsKeeper) {
			return &UnsentError{w.inner.Entries(l, unsent)}
		}
		return spaces.ForSome(ctx, l, unsent, func(doc *spaces.Doc) error { return w.waitKept(ctx, doc) })
	})
}

func (w *Workspace) deliverAll(ctx context.Context, l *workspace.Listing) error {
	// Members find a new document only by its entry, so the index goes first.
	if err := w.index.WaitDelivered(ctx); err != nil {
		return err
	}
	return w.deliver(ctx, l, w.inner.InUse(ctx, l))
}

func (w *Workspace) deliver(ctx context.Context, l *workspace.Listing, docs []*spaces.Doc) error {
	return spaces.ForSome(ctx, l, w.inner.Unconfirmed(ctx, docs), func(doc *spaces.Doc) error {
		d, err := w.index.replica.Lookup(doc.ID())
		if err != nil {
			return err
		}
		w.inner.TendNow(ctx, doc) // a document that lacks the workspace's members would count as having no receiver
		return d.WaitDelivered(ctx)
	})
}

// Delivery lists what only this device is known to have of a workspace, without the trash. Both lists are empty if the
// workspace has no other member or keeper.
type Delivery struct {
	// Undelivered lists the documents whose edits no member or keeper has just confirmed. The index has its local name here.
	Undelivered []WorkspaceDoc
	// Unsent lists those with an attachment that no other device is known to have in full.
	Unsent []WorkspaceDoc
}

// Delivery asks the connected members and keepers what they have, for a few seconds. Offline it returns at once, and no
// document is confirmed.
func (w *Workspace) Delivery(ctx context.Context) (d Delivery, err error) {
	err = w.inner.Call(ctx, "check", func(ctx context.Context, l *workspace.Listing) error {
		docs := w.inner.InUse(ctx, l)
		if !w.deliversBriefly(ctx, l) {
			unconfirmed := w.inner.Unconfirmed(ctx, append(slices.Clone(docs), w.inner.Index()))
			d.Undelivered = w.inner.Entries(l, unconfirmed)
		}
		d.Unsent = w.inner.Entries(l, w.withUnsent(ctx, docs))

		if err := w.index.stored.CheckRemoved(); err != nil {
			return err
		}
		return ctx.Err()
	})
	if err != nil {
		return Delivery{}, err
	}
	return d, nil
}

// deliversBriefly reports whether WaitDelivered succeeds within deliveryTime.
func (w *Workspace) deliversBriefly(ctx context.Context, l *workspace.Listing) bool {
	if !w.index.replica.Online() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, deliveryTime)
	defer cancel()
	return w.deliverAll(ctx, l) == nil
}

// withUnsent returns those of some documents with an attachment that no other member or keeper is known to have.
func (w *Workspace) withUnsent(ctx context.Context, docs []*spaces.Doc) (unsent []*spaces.Doc) {
	r := w.index.replica
	if r.o.HasUnsent == nil || w.inner.IsAlone() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, deliveryTime)
	defer cancel()
	for _, doc := range docs {
		if d := r.byID(doc.ID()); d != nil && r.o.HasUnsent(ctx, d) {
			unsent = append(unsent, doc)
		}
	}
	return unsent
}
