package replica

import (
	"context"
	"encoding/hex"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/wire"
)

// Introducer is a Broadcaster that remembers a topic's peers across restarts, and dials them
// when the topic is empty.
type Introducer interface {
	// Introduce durably records a peer of a topic, joined or not. Without addresses it uses those
	// of the peer's connections.
	Introduce(ctx context.Context, topic string, who peer.AddrInfo) error
	// Forget removes the records of a topic that was left.
	Forget(ctx context.Context, topic string) error
}

// topic is the name of the topic of the document's announcements.
func (d *Doc) topic() string {
	tag := wire.Topic(d.id)
	return "crdt/" + hex.EncodeToString(tag[:])
}

// introduce has somebody remembered who has the document.
func (d *Doc) introduce(ctx context.Context, who peer.AddrInfo) error {
	if d.private {
		if !d.isMember(who.ID) {
			d.proven.add(who.ID)
		}
		return d.remember(ctx, who)
	}
	if i, ok := d.replica.o.Topics.(Introducer); ok {
		return i.Introduce(ctx, d.topic(), who)
	}
	return nil
}

// acquaint has a peer remembered that has proven to know the document. If that fails, the peer proves
// it again soon.
func (d *Doc) acquaint(ctx context.Context, p peer.ID) {
	record := d.introduce
	if d.private {
		record = d.remember
	}
	if err := record(ctx, peer.AddrInfo{ID: p}); err != nil && ctx.Err() == nil {
		d.replica.log.Info("record peer of document", "doc", d.id, "peer", p, "err", err)
	}
}

// unlearn has nobody remembered any more who has the document, which was left. If that fails, it is done
// later without being asked for.
func (d *Doc) unlearn(ctx context.Context) {
	i, ok := d.replica.o.Topics.(Introducer)
	if !ok {
		return
	}
	if err := i.Forget(ctx, d.topic()); err != nil {
		d.replica.log.Info("forget peers of document", "doc", d.id, "err", err)
	}
}

// remember durably records where a member of the document is.
func (d *Doc) remember(ctx context.Context, who peer.AddrInfo) error {
	if l := d.replica.o.Locator; l != nil {
		if err := l.Met(ctx, d.id, who.ID); err != nil {
			return err
		}
	}
	return d.replica.addresses.Remember(ctx, who)
}
