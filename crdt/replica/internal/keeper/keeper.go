// Package keeper lets members of a private document sync without being online together. A keeper is an always-on peer
// that stores and forwards documents without their keys. For sync it is a member like any other. This package drives
// both sides of the keeper protocol, whose rules and records are in package keep.
//
// A [Server] accepts documents, charges them to quotas and fetches their attachments. A [Client] adds keepers, notifies
// them of their grant or removal, and waits for their acknowledgement. The two share no state. Start at [Client.Add] in
// client.go, and then read server_answer.go, which answers it.
//
// Invariant: a keeper acknowledges only commits that are on its disk.
package keeper

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/contacts"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// retryInterval is how often incomplete attachments and undelivered notices are tried without another cause.
const retryInterval = time.Minute

// Doc is a stored document, as both sides read it. It must be comparable.
type Doc interface {
	ID() commit.ID
	// Read calls f with the document locked, and with the tip of its log on disk. After a panic f runs again.
	Read(ctx context.Context, f func(*crdt.Doc, store.Tip)) error
	// Gone is closed when the document is forgotten.
	Gone() <-chan struct{}
}

// Attachments holds the blocks of attachments: see replica.AttachmentStore.
type Attachments interface {
	Fetch(ctx context.Context, root cid.Cid, allow func(size int64) error) error
	Holds(ctx context.Context, root cid.Cid) bool
}

// Options describe the device on which a Server or a Client runs.
type Options struct {
	Key         ed25519.PrivateKey
	Host        host.Host      // nil if Run is never called
	Records     ds.Batching    // for accounts and notices
	Attachments Attachments    // nil ignores attachments
	Online      func() bool    // reports whether the host may be used
	Contacts    *contacts.Book // gets the answers that a Client receives
	OnFault     fault.Func
	Logger      *slog.Logger
}

// read returns the result of f for a document.
func read[T any](ctx context.Context, d Doc, f func(*crdt.Doc) T) (v T, err error) {
	err = d.Read(ctx, func(core *crdt.Doc, _ store.Tip) { v = f(core) })
	return v, err
}

func forgotten(d Doc) bool { return notify.Closed(d.Gone()) }

// onArrival calls f for each new connection, until stop is called.
func onArrival(h host.Host, f func(peer.ID)) (stop func()) {
	arrivals := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) { f(c.RemotePeer()) }}
	h.Network().Notify(arrivals)
	return func() { h.Network().StopNotify(arrivals) }
}
