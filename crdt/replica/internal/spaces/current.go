package spaces

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// dialsMax is how many absent members are dialled at once.
const dialsMax = 64

// ListedInUse returns the listed documents that are not deleted. It loads none.
func (w *Workspace) ListedInUse(l *workspace.Listing) []commit.ID {
	return slices.DeleteFunc(l.IDs(), func(id commit.ID) bool { return !w.isInUse(l, id) })
}

// CatchUp fetches the versions that the reachable members report. It loads only the documents that differ.
// replica.Workspace.CatchUp documents it.
func (w *Workspace) CatchUp(ctx context.Context) error {
	return w.Call(ctx, "catch up with", func(ctx context.Context, _ *workspace.Listing) error {
		if err := w.index.stored.CheckRemoved(); err != nil || w.IsAlone() {
			return err
		}
		if !w.index.station.Online() {
			return netswitch.ErrOffline
		}
		w.dialMembers(ctx)

		// The index comes first, since it names the documents.
		c := w.index.spaces.NewCatchUp(ReportedOnly)
		if err := c.FetchRoots(ctx, w.index); err != nil {
			return err
		}
		l, err := w.listing(ctx)
		if err != nil {
			return err
		}
		ids := w.ListedInUse(l)
		for _, id := range ids {
			c.rootOf[id] = w.index
		}
		if err := c.Fetch(ctx, ids); err != nil {
			return err
		}
		return w.checkCaughtUp(c, l, append(ids, w.index.id))
	})
}

// dialMembers looks for the members that are not connected. It leaves the caller half of its time.
func (w *Workspace) dialMembers(ctx context.Context) {
	ctx, cancel := catchup.Within(ctx, meshsync.SilenceMax)
	defer cancel()
	others := w.Team().Members.Filter(func(m crdt.Device) bool { return m.Card.Device != w.index.set.Author && m.Role != commit.Recovery })
	_ = Each(ctx, others, dialsMax, func(m crdt.Device) error { // the connections show the outcome
		return w.index.spaces.mesh.Search(ctx, m.Card.Device, peer.AddrInfo{ID: roster.Peer(m.Card.Device)})
	})
}

// checkCaughtUp fails unless some member has reported, and all reported versions of the documents have arrived.
func (w *Workspace) checkCaughtUp(c *CatchUp, l *workspace.Listing, ids []commit.ID) error {
	if err := w.index.stored.CheckRemoved(); err != nil {
		return err
	}
	hasAnswer := false
	for _, m := range c.members {
		hasAnswer = hasAnswer || m.reported
	}
	if !hasAnswer {
		return stream.ErrUnreachable
	}

	var lacking []WorkspaceDoc
	for _, id := range ids {
		if c.Lacks(id) {
			lacking = append(lacking, entryOf(l, id))
		}
	}
	if len(lacking) > 0 {
		return fmt.Errorf("a member did not send its version of %s; try again: %w", NamesOf(lacking), stream.ErrUnreachable)
	}
	return nil
}
