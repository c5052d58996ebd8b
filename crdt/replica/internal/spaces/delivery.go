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
	reports := w.requestReports(ctx)
	return slices.DeleteFunc(slices.Clone(docs), func(d *Doc) bool {
		confirms := func(r meshsync.Report) bool {
			_, same := w.index.spaces.mesh.Reported(r, d.id)
			return same
		}
		return slices.ContainsFunc(reports, confirms) && !w.hasVoidEdit(ctx, d)
	})
}

// requestReports returns the versions of the connected members that answer in time.
func (w *Workspace) requestReports(ctx context.Context) (reports []meshsync.Report) {
	if !w.index.station.Online() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, membersync.BriefTime)
	defer cancel()

	var mu sync.Mutex
	_ = Each(ctx, w.suppliers(), FetchesMax, func(p peer.ID) error { // a member that fails confirms nothing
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
