// Package syncer is the contract between the code that pulls a document and the code that schedules its pulls.
//
// The work is divided in the same way for both versions of documents. A [Syncer] decides when to pull, and from which
// peer: package topicsync has the one for version 1, and package meshsync the one for version 2. Package carrier performs
// the pull. Both sides keep to the limits below, and count in one [Counts].
package syncer

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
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
