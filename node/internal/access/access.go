// Package access decides who may see a block.
//
// Each private block has a label, which names its origin. One pure function of that label, the roots that reach the block,
// and the reader makes every decision: read rule.go first. Readers do not ask it themselves. [Blocks.For] gives each a store
// that applies it (view.go), and [Blocks.Served] gives one to the exchange (served.go). pin.go applies it to a whole DAG
// before a pin publishes that, and survivors.go after a collection.
//
// Package holders learns which tickets a peer has proven, and package attach which attachments it may have.
// docs/reference/security.md has the threat model.
//
// Invariant: a block loses its label only when a public source has sent it, or by the owner's command.
package access

import (
	"context"
	"errors"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/node/internal/access/internal/labels"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// ErrPrivate means that a call would reveal a private block, or its CID, to peers without a ticket.
var ErrPrivate = errors.New("the content is private and requires a ticket")

// Options says how to open Blocks. Fields without a default are required.
type Options struct {
	// State keeps the labels.
	State ds.Batching
	// Collector has the store and its roots.
	Collector *retain.Collector
	// Known is the store too, but a read protects no block from collection, and opens no user's file.
	Known blockstore.Store
	// Copy appends the bytes of a stored block without hashing them. Default: View.Copy fails.
	Copy func(dst []byte, c cid.Cid) ([]byte, bool)
	// IsLeaf is that of dag.Walker. Default: leaves are read.
	IsLeaf func(cid.Cid) bool
	// Indexes holds the saved labels by block. Default: memory.
	Indexes *derived.DB
	// Changed is called after stored blocks have become public or private. hidden lists those that are now private.
	Changed func(ctx context.Context, hidden []cid.Cid)
}

// Tickets is what the node's tickets say about blocks, beyond their labels.
type Tickets interface {
	// ProvenRoot reports whether a block is the root of a ticket that needs proof. It does no I/O.
	ProvenRoot(cid.Cid) bool
	// LegacyDAGs returns the stored blocks of the legacy tickets, for which a CID is all that a reader needs.
	LegacyDAGs(context.Context) []*dag.Set
}

type noTickets struct{}

func (noTickets) ProvenRoot(cid.Cid) bool               { return false }
func (noTickets) LegacyDAGs(context.Context) []*dag.Set { return nil }

// Blocks is a node's store with the labels of its private blocks. Its methods are safe for concurrent use, except Consult.
type Blocks struct {
	*labels.Labels // their changes
	o              Options
	store          *retain.Store
	tickets        Tickets
}

// Open opens the labels.
func Open(ctx context.Context, o Options) (*Blocks, error) {
	l, err := labels.Open(ctx, labels.Options{State: o.State, Store: o.Known, IsLeaf: o.IsLeaf, Indexes: o.Indexes,
		Counts: o.Collector.Counts(), Changed: o.Changed})
	if err != nil {
		return nil, err
	}
	return &Blocks{Labels: l, o: o, store: o.Collector.Store(), tickets: noTickets{}}, nil
}

// Consult adds the node's tickets, which need the labels to open. It must precede every read.
func (b *Blocks) Consult(t Tickets) { b.tickets = t }
