package spaces

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// FarewellProtocol hands a reader's request to be removed to a writer.
//
//	request  a workspace.Farewell
//	answer   OK once the request is in the index on disk; Unknown for any that is refused
//
// The request does not name the workspace, but its signature fits only one.
const FarewellProtocol = protocol.ID("/p2pnode/crdt/farewell/1")

// AskThroughWriter has a writer enter this reader's request to be removed, and reports whether one has. It asks the
// higher roles first, and dials only if no connected one has.
func (w *Workspace) AskThroughWriter(ctx context.Context) bool {
	w.index.members.PullBriefly(ctx) // the request must name the last grant
	farewell := w.Team().Farewell(w.index.set.Key)
	enters := func(p peer.ID) bool {
		device, _ := roster.Device(p)
		return w.Team().Role(device) >= commit.Write && w.handFarewell(ctx, p, farewell) == nil
	}
	if slices.ContainsFunc(w.suppliers(), enters) {
		return true
	}
	w.dialMembers(ctx)
	return slices.ContainsFunc(w.suppliers(), enters)
}

func (w *Workspace) handFarewell(ctx context.Context, to peer.ID, f workspace.Farewell) error {
	ctx, cancel := context.WithTimeout(meshsync.NoDial(ctx), membersync.BriefTime)
	defer cancel()
	at := w.index.station
	return retry.Do(ctx, membersync.BriefTime, station.IsBusy, func() error {
		st, status, err := at.Exchange(ctx, to, FarewellProtocol, f[:])
		if err != nil {
			return err
		}
		st.Release()
		if status != wire.OK {
			return at.Refusal(to, status)
		}
		return nil
	})
}

// AnswerFarewell enters a reader's own request in the workspace that it is signed for.
func (x *Set) AnswerFarewell(ctx context.Context, st *stream.Stream, from peer.ID) {
	data, err := st.Rest(workspace.FarewellSize)
	device, _ := roster.Device(from) // the zero key is no member
	if err != nil || len(data) != workspace.FarewellSize || workspace.Farewell(data).Device() != device {
		st.Abort()
		return
	}

	status := wire.Unknown
	for _, w := range x.joined() {
		if w.enterFarewell(ctx, workspace.Farewell(data)) == nil {
			status = wire.OK
		}
	}
	st.Reply(status)
}

func (w *Workspace) enterFarewell(ctx context.Context, f workspace.Farewell) error {
	me := w.index.set.Author
	if _, err := w.Team().Relay(me, f); err != nil { // so that no invalid request takes the index's turn
		return err
	}

	// Requests may come at once, and only the first may use up an amendment.
	_, err := membership.Change(ctx, w.index.stored, func(m *membership.Amending) error {
		team := workspace.TeamOf(m.Core)
		notice, err := team.Relay(me, f)
		if err != nil || team.HasAsked(f.Device()) {
			return err
		}
		return m.Amend(notice)
	})
	return err
}
