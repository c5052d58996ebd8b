package app

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// Errors of [Workspace.Dial] and its connections.
var (
	// ErrNoMember means that a device belongs to no member of a workspace.
	ErrNoMember = replica.ErrNoMember
	// ErrRefused means that a device does not listen under a name, or does not take this one for a member.
	ErrRefused = node.ErrRefused
)

// Listen is like [node.Node.Listen], but admits only the devices of members, with any role. RemoteAddr is the device's
// key, as in [Member]. A connection breaks off as soon as this device knows that either side was removed.
//
// The name is apart from those of the node and of other workspaces. A device admits nobody while it could miss a
// removal: while sync is off, and after a restore (see [Workspace.Unconfirmed]).
func (w *Workspace) Listen(name string) (net.Listener, error) {
	return adapter.Of(w.index.app.node).ListenIn(members{w}, name)
}

// Dial connects to the [Workspace.Listen] of a member's device, whose key [Workspace.Members] lists. It is otherwise like
// [node.Node.Dial], and also ignores a port after the key. Errors to test for are this package's [ErrNoMember],
// [ErrRefused], [ErrRemoved], [ErrUnconfirmed] and [ErrOffline].
func (w *Workspace) Dial(ctx context.Context, device, name string) (net.Conn, error) {
	text, _, _ := strings.Cut(device, ":")
	key, err := parseMember(text)
	if err != nil {
		return nil, fmt.Errorf("dial %.80q: %w", name, err)
	}
	return adapter.Of(w.index.app.node).DialIn(ctx, members{w}, peer.AddrInfo{ID: replica.PeerOf(key)}, text, name)
}

// members is the service.Group of a workspace.
type members struct{ *Workspace }

func (m members) Changed() <-chan struct{} { return m.index.app.docs.Changed() }

func (m members) Connect(ctx context.Context, p peer.ID) error { return m.space.Connect(ctx, p) }

func (m members) Admit(ctx context.Context, p peer.ID) (string, error) {
	a := m.index.app
	if !a.Online() && p != a.node.ID() {
		return "", ErrOffline
	}
	device, err := m.space.Admit(ctx, p)
	return device.String(), err
}
