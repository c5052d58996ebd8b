package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// ErrNoMember means that a peer is no device of a workspace's member.
var ErrNoMember = errors.New("no member has that device")

// PeerOf returns the peer that has a device's key.
func PeerOf(device commit.Author) peer.ID { return roster.Peer(device) }

// Admit returns the device of a peer that may be told what only members should know. A keeper may not.
//
// The error is [ErrNoMember], [ErrRemoved] if this device was removed, or [ErrUnconfirmed] if its user may take that peer
// for removed. [Replica.Changed] tells when an admitted peer may have ceased to be.
func (w *Workspace) Admit(ctx context.Context, p peer.ID) (device commit.Author, err error) {
	err = w.inner.Call(ctx, "check the members of", func(ctx context.Context, _ *workspace.Listing) error {
		if _, removed := w.index.Removed(); removed {
			return ErrRemoved
		}
		if device, err = roster.Device(p); err != nil {
			return ErrNoMember
		}
		devices, err := w.index.Devices(ctx)
		if err != nil {
			return err
		}
		if m, ok := roster.List(devices).Find(device); !ok || m.Keeper || m.Role == commit.Recovery {
			return ErrNoMember
		}

		doubt, err := w.index.Unconfirmed(ctx)
		isSelf := device == w.index.replica.Author()
		if err != nil || isSelf {
			return err
		}
		if doubt.Restored || slices.Contains(doubt.VoidRemovals, device) {
			return ErrUnconfirmed
		}
		return nil
	})
	return device, err
}

// Connect connects to a member's device, at the addresses that this device, the other members or the Locator know.
func (w *Workspace) Connect(ctx context.Context, p peer.ID) error {
	device, err := w.Admit(ctx, p)
	if err != nil {
		return err
	}
	return w.inner.Call(ctx, "connect to a member of", func(ctx context.Context, _ *workspace.Listing) error {
		if !w.index.replica.Online() {
			return ErrOffline
		}
		return w.inner.Index().Members().Mesh().Mesh().Search(ctx, device, peer.AddrInfo{ID: p})
	})
}
