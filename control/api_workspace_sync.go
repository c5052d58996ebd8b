package control

import (
	"context"
	"net/url"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// SyncPeer says how sync goes with another device of a member, or with a keeper: see replica.Peer.
type SyncPeer struct {
	Device      string       `json:"device"`
	Peer        string       `json:"peer"`
	Name        string       `json:"name,omitempty"` // of its member
	Keeper      bool         `json:"keeper,omitempty"`
	Online      bool         `json:"online"` // it has just answered
	LastContact time.Time    `json:"last_contact,omitzero"`
	Behind      int          `json:"behind"` // documents whose latest version here it is not known to have
	Problem     *SyncProblem `json:"problem,omitempty"`
}

// SyncProblem is why sync with a device fails.
type SyncProblem struct {
	Cause   string    `json:"cause"` // unreachable, silent, full, refused or failed
	Message string    `json:"message"`
	Remedy  string    `json:"remedy"`
	Time    time.Time `json:"time"`
}

// CatchUpWorkspace waits until the node has all that the reachable members and keepers of a workspace have. A timeout of
// 0 means no limit.
func (c *Client) CatchUpWorkspace(ctx context.Context, workspace string, timeout time.Duration) error {
	return c.command(ctx, "workspace/catch-up", withTimeout(url.Values{"workspace": {workspace}}, timeout))
}

func workspaceCatchUp(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
	return nil, w.CatchUp(ctx)
}

func syncPeerOf(p replica.Peer) SyncPeer {
	x := SyncPeer{Device: p.Device.String(), Peer: p.ID.String(), Name: p.Name, Keeper: p.Keeper, Online: p.Online, LastContact: p.LastContact.UTC(), Behind: p.Behind}
	if p.Problem != nil {
		x.Problem = &SyncProblem{string(p.Problem.Cause), p.Problem.Message, p.Problem.Remedy, p.Problem.Time.UTC()}
	}
	return x
}
