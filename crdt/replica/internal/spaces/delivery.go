package spaces

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// InUse returns the documents in use that this device can have edited. An arriving one does not open.
func (w *Workspace) InUse(ctx context.Context, l *workspace.Listing) []*Doc {
	return slices.DeleteFunc(w.Present(ctx, l), func(d *Doc) bool { return d.IsArriving() || !w.isInUse(l, d.id) })
}

// Unconfirmed returns those of some documents whose version no connected member or keeper reports as its own. That takes
// one request for each member, where a delivery takes one for each document.
func (w *Workspace) Unconfirmed(ctx context.Context, docs []*Doc) []*Doc {
	if w.IsAlone() { // nobody is there to receive them
		return nil
	}
	reports := w.requestReports(ctx, w.suppliers())
	return slices.DeleteFunc(slices.Clone(docs), func(d *Doc) bool { return d.isReported(reports) && !w.hasVoidEdit(ctx, d) })
}

// ForUnkept is ForEach without the documents whose version a connected keeper reports as its own. A report says nothing of
// attachments, so f gets all documents that have any.
func (w *Workspace) ForUnkept(ctx context.Context, f func(*Doc) error) error {
	reports := w.requestReports(ctx, w.Team().Members.Filter(roster.IsKeeper).Connected(w.index.station.Host))
	return w.ForEach(ctx, func(d *Doc) error {
		if d.isReported(reports) {
			if roots, err := d.stored.Attachments(ctx); err != nil || len(roots) == 0 {
				return err
			}
		}
		return f(d)
	})
}

// isReported reports whether some member has this device's version of the document.
func (d *Doc) isReported(reports []meshsync.Report) bool {
	return slices.ContainsFunc(reports, func(r meshsync.Report) bool {
		_, same := d.spaces.mesh.Reported(r, d.id)
		return same
	})
}

// requestReports returns the versions of those members that answer in time.
func (w *Workspace) requestReports(ctx context.Context, members []peer.ID) (reports []meshsync.Report) {
	if !w.index.station.Online() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, membersync.BriefTime)
	defer cancel()

	var mu sync.Mutex
	_ = Each(ctx, members, FetchesMax, func(p peer.ID) error { // a member that fails confirms nothing
		device, _ := roster.Device(p)
		report, err := w.index.spaces.mesh.RequestReport(ctx, device)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		reports = append(reports, report)
		return nil
	})
	return reports
}

// hasVoidEdit reports whether a demotion may have voided an edit of this device. Members store that, but none shows it.
func (w *Workspace) hasVoidEdit(ctx context.Context, d *Doc) bool {
	if w.me().Role >= commit.Write {
		return false
	}
	heads, err := d.stored.Heads(ctx)
	return err != nil || d.members.CheckVoided(ctx, heads) != nil
}

// Entries names documents, sorted. The index has its local name.
func (w *Workspace) Entries(l *workspace.Listing, docs []*Doc) (list []WorkspaceDoc) {
	for _, d := range docs {
		entry := entryOf(l, d.id)
		if d == w.index {
			entry.Name = d.stored.Name()
		}
		list = append(list, entry)
	}
	slices.SortFunc(list, WorkspaceDoc.Compare)
	return list
}
