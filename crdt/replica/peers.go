package replica

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/topicsync"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Locator connects the members of private documents. A member's peer ID follows from the roster. Its addresses are
// remembered, or come from other members, or else from the Locator. In each method, shares reports whether the peer is a
// member of a document.
type Locator interface {
	// Met notes that a peer has a document, or is said to have it.
	Met(ctx context.Context, doc commit.ID, p peer.ID) error
	// Dial makes one attempt to connect to a member.
	Dial(ctx context.Context, who peer.AddrInfo, shares func(doc commit.ID) bool) error
	// Find looks up the addresses of a member, for example in a DHT.
	Find(ctx context.Context, p peer.ID, shares func(doc commit.ID) bool) ([]ma.Multiaddr, error)
}

// Introducer is a Broadcaster that remembers a topic's peers across restarts, and dials them
// when the topic is empty.
type Introducer interface {
	// Introduce durably records a peer of a topic, joined or not. Without addresses it uses those
	// of the peer's connections.
	Introduce(ctx context.Context, topic string, who peer.AddrInfo) error
	// Forget removes the records of a topic that was left.
	Forget(ctx context.Context, topic string) error
}

// forgetPeers removes the recorded peers of a forgotten document. A failure is only logged, since the Introducer
// removes stale records later by itself.
func (d *Doc) forgetPeers(ctx context.Context) {
	i, ok := d.replica.o.Topics.(Introducer)
	if !ok {
		return
	}
	if err := i.Forget(ctx, topicsync.Name(d.id)); err != nil {
		d.replica.log.Info("forget peers of document", "doc", d.id, "err", err)
	}
}

// StatusError is a peer's refusal of a request.
type StatusError struct {
	Peer   peer.ID
	Status wire.Status
}

func (e *StatusError) Error() string { return fmt.Sprintf("peer %s answers: %s", e.Peer, e.Status) }
