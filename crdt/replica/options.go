package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// horizonWaitDefault leaves time to notice a stolen device, or to bring an old backup online.
const horizonWaitDefault = 30 * 24 * time.Hour

// trashTimeDefault lets a member return from a long holiday and still find a deleted document.
const trashTimeDefault = 30 * 24 * time.Hour

// FaultKind is a way for a peer to misbehave, in any protocol. Its methods Protocol and String name it, and Weight
// returns its penalty to a peer score, from 0 to 100.
type FaultKind = fault.Kind

// Options configures a Replica. Store and Key are required.
type Options struct {
	// Store holds the documents. Its batches must be atomic, and durable on commit.
	Store ds.Batching
	// Key signs this replica's commits.
	Key ed25519.PrivateKey
	// Host connects to peers. Nil means offline.
	Host host.Host
	// Topics gossips announcements. Nil disables them.
	Topics Broadcaster
	// Locator finds the members of private documents. Nil means that only connected members sync.
	Locator Locator
	// Keep makes the replica a keeper of other members' private documents. Default: it keeps none.
	Keep KeepOptions
	// HasUnsent reports whether a document has an attachment that only this device is known to have; a node provides it.
	// It may ask the connected members until ctx ends, and must answer afterwards too. Default: no document has one.
	HasUnsent func(context.Context, *Doc) bool
	// OnFault is called for each fault of the peer that sent or relayed a message, or of an author with two histories.
	// It must not block. Default: none.
	OnFault func(peer.ID, FaultKind)
	// Window is how long edits are collected into one commit, which Undo reverts as a whole. It
	// delays each Update by up to that long. Zero: each Update is a commit, and those that arrive
	// while the disk is busy share a write.
	Window time.Duration
	// Interval is the approximate time between a document's syncs with a peer. Default 30 s.
	Interval time.Duration
	// HorizonWait is how long Doc.Compact keeps a private document's history after this node saw a horizon take
	// effect. Default 30 days.
	HorizonWait time.Duration
	// TrashTime is how long this device keeps a deleted document of a workspace after it saw the deletion. On a
	// manager's device it also decides when keepers are told to drop it. Default 30 days; at least a minute.
	TrashTime time.Duration
	// AutoCompact has Run compact each private document whose history is long, as calls of Doc.Compact would.
	// Default: only a keeper compacts by itself.
	AutoCompact bool
	// MemorySizeMax is the approximate memory in bytes above which the least recently used
	// documents are evicted from memory. Default 256 MiB.
	MemorySizeMax int64
	// BeforePrivate, if not nil, is called before a private document is stored, and may refuse that.
	BeforePrivate func() error
	// BeforeErase, if not nil, is called before the data of a forgotten or purged document is deleted, to delete what the
	// caller keeps about it. After an error or a crash, the next Open calls it again.
	BeforeErase func(commit.ID) error
	// OnServing, if not nil, is called when Run has begun to answer peers.
	OnServing func()
	// Logger receives events for operators. Default: discarded.
	Logger *slog.Logger
}

// check validates the options, and returns them with their defaults.
func (o Options) check() (Options, error) {
	switch {
	case o.Store == nil:
		return o, errors.New("Options.Store is nil")
	case len(o.Key) != ed25519.PrivateKeySize:
		return o, fmt.Errorf("Options.Key has %d bytes, an Ed25519 private key has %d", len(o.Key), ed25519.PrivateKeySize)
	case o.HorizonWait < 0:
		return o, fmt.Errorf("Options.HorizonWait is negative: %v", o.HorizonWait)
	case o.TrashTime != 0 && o.TrashTime < time.Minute:
		return o, fmt.Errorf("Options.TrashTime is less than a minute: %v", o.TrashTime)
	case o.Interval < 0:
		return o, fmt.Errorf("Options.Interval is negative: %v", o.Interval)
	}
	o.Key = slices.Clone(o.Key)
	o.MemorySizeMax = cmp.Or(o.MemorySizeMax, memoryDefault)
	o.Interval = cmp.Or(o.Interval, intervalDefault)
	o.HorizonWait = cmp.Or(o.HorizonWait, horizonWaitDefault)
	o.TrashTime = cmp.Or(o.TrashTime, trashTimeDefault)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.OnFault == nil {
		o.OnFault = fault.Ignore
	}
	return o, nil
}
