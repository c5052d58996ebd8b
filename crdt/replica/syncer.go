package replica

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/topicsync"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// A syncer decides when a document is synced, and with which peers. Package topicsync has the one for version 1, and
// package meshsync the one for private documents. Both leave the transfer of commits to pull.go and serve.go.
type syncer interface {
	// Publish sends this node's new commits to peers, once they are on disk. heads are the document's, or nil if its
	// state was dropped meanwhile. The document's mu is held.
	Publish(own []block.Block, heads []crdt.Head)
	// AnnounceSoon lets peers know that the document has changed in another way, such as by an import.
	AnnounceSoon()
	// PullSoon schedules a pull from a peer.
	PullSoon(from peer.ID)
	// Authenticate reports whether a request may name commits to a peer. It may ask the peer for a proof.
	Authenticate(context.Context, peer.ID) (bool, error)
	// Remember durably records a peer that has the document, so that it is dialled after a restart.
	Remember(context.Context, peer.AddrInfo) error
}

// topicOptions connects package topicsync to the replica.
func (r *Replica) topicOptions() topicsync.Options {
	o := topicsync.Options{
		Host: r.o.Host, Switch: &r.online, Interval: r.o.Interval, IsBusy: isBusy, Counts: &r.counts, Logger: r.log,
		OnFault: r.o.OnFault,
	}
	if r.o.Topics != nil {
		o.Join = r.joinTopic
	}
	if i, ok := r.o.Topics.(Introducer); ok {
		o.Introducer = i
	}
	return o
}

func (r *Replica) joinTopic(name string, validate func(context.Context, topicsync.Message) topicsync.Verdict) (topicsync.Topic, error) {
	t, err := r.o.Topics.Join(name, func(ctx context.Context, m Message) Verdict {
		return Verdict(validate(ctx, topicsync.Message(m)))
	})
	return joinedTopic{t}, err
}

// joinedTopic adapts a Topic to package topicsync, which cannot import the types of this package.
type joinedTopic struct{ Topic }

func (t joinedTopic) Next(ctx context.Context) (topicsync.Message, error) {
	m, err := t.Topic.Next(ctx)
	return topicsync.Message(m), err
}

// meshOptions connects package meshsync to the replica.
func (r *Replica) meshOptions() meshsync.Options {
	return meshsync.Options{
		Key: r.o.Key, Host: r.o.Host, Locator: r.o.Locator, Interval: r.o.Interval,
		Store: r.store, Addresses: r.addresses, Counts: &r.counts, Logger: r.log,
		Find: r.meshDoc, DocsLock: r.docsLock, MembersChanged: r.changes.notify,
		Online: r.Online, Running: r.runs.Load, Background: r.background, Lingering: r.lingering,
		IsBusy: isBusy, IsDenied: isDenied, OnFault: r.o.OnFault,
		Request: func(ctx context.Context, to peer.ID, request []byte) (*stream.Stream, wire.Status, error) {
			return r.exchange(ctx, to, wire.PrivateProtocol, request)
		},
	}
}

// meshDoc returns the syncer of the private document with a topic, or nil.
func (r *Replica) meshDoc(topic [32]byte) *meshsync.Doc {
	if d := r.privateDoc(topic); d != nil {
		return d.mesh
	}
	return nil
}
