// Package syncer is the contract between a stored document and the code that keeps it in sync.
//
// The work is divided in the same way for both versions of documents. A [Syncer] decides when to pull, and from which
// peer: package topicsync has the one for version 1, and package meshsync the one for version 2. The document performs
// the pull and stores the commits, as a [Local]. Both sides keep to the limits below, and count in one [Counts].
package syncer

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
)

// Syncer decides when a document is synced, and with which peers.
type Syncer interface {
	Scheduler
	Peers
}

// Scheduler hears of the events that call for a sync. Its methods do not block.
type Scheduler interface {
	// Publish sends this node's new commits to peers, once they are on disk. heads are the document's, or nil if its
	// state was dropped meanwhile. The document is locked.
	Publish(own []block.Block, heads []crdt.Head)
	// AnnounceSoon lets peers know that the document has changed in another way, such as by an import.
	AnnounceSoon()
	// PullSoon schedules a pull from a peer.
	PullSoon(from peer.ID)
}

// Peers knows the peers that have a document.
type Peers interface {
	// Trusts reports whether a peer needs no further proof. It neither loads the document nor asks the peer.
	Trusts(peer.ID) bool
	// Authenticate reports whether a request may name commits to a peer. It may ask the peer for a proof.
	Authenticate(context.Context, peer.ID) (bool, error)
	// Remember durably records a peer that has the document, so that it is dialled after a restart.
	Remember(context.Context, peer.AddrInfo) error
}

// Doc is all that a Syncer gets of its document.
type Doc struct {
	ID     commit.ID
	Begun  <-chan struct{} // closed once the first commit has arrived
	Gone   <-chan struct{} // closed when the document is forgotten
	Proven *proven.Set     // both sides add to it
	Local  Local
}

// Local reads a stored document, and adds the commits of peers to it.
type Local interface {
	// Has reports whether all the commits are applied.
	Has(context.Context, ...commit.ID) (bool, error)
	// Read calls f with the document loaded and locked, and with the tip of its log on disk. After a panic f runs again.
	Read(ctx context.Context, f func(*crdt.Doc, store.Tip)) error
	// Pull fetches missing commits from a peer, and returns how many it has applied.
	Pull(ctx context.Context, from peer.ID) (int, error)
	// Receive applies and stores commits from a peer.
	Receive(ctx context.Context, from peer.ID, blocks []block.Block, heads []crdt.Head) (crdt.Report, error)
	// GuardPeer calls f, which handles a peer's message. If f panics, the peer's later messages are refused.
	GuardPeer(ctx context.Context, from peer.ID, f func(context.Context) error) error
}

const (
	// PullsMax is how many pulls a replica runs at once. Each holds up to one section of a bundle in memory.
	PullsMax = 4
	// FewMembers is the size of the largest group whose members are probed after an edit. In a larger one, other
	// members forward an edit that a dead connection has lost.
	FewMembers = 4
	// LingerTime is how long a node that stops stays in its topics and answers requests after its last announcement, so
	// that peers can pull the announced commits.
	LingerTime = 250 * time.Millisecond
	// FlushTimeout bounds the whole of that final phase: the last announcements and the lingering.
	FlushTimeout = time.Second
	// AgainDelay is the pause before announced commits are requested again from a peer that did not have them. It may
	// have forwarded the announcement before it had fetched them.
	AgainDelay = time.Second
)

// Counts are the events of all documents since Open. replica.Stats reports and documents them.
type Counts struct {
	Announced, Heard, Forged      atomic.Uint64
	Pulled, Failed, Served, Bytes atomic.Uint64
	Surveyed                      atomic.Uint64
	Rejected, Forks, Ignored      atomic.Uint64
}
