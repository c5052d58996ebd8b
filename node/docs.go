package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"sync"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node/internal/access/attach"
	"github.com/p2pnode/p2pnode/node/internal/host/internet"
)

// ErrKeyType means that the node's key is not Ed25519, which editing documents requires.
var ErrKeyType = errors.New("key is not Ed25519")

// Docs returns the node's documents. The error is ErrKeyType or ErrClosed. An offline node reads the list of its
// documents at the first call, which may also fail.
func (n *Node) Docs() (*replica.Replica, error) {
	if err := n.life.Err(); err != nil {
		return nil, fmt.Errorf("open documents: %w", err)
	}
	return n.docs.open(context.Background())
}

// documents opens a replica at its first use, so that a command on files does not pay for the list of documents.
type documents struct {
	options     replica.Options
	attachments *attach.Set
	serving     chan struct{} // closed when the replica answers peers

	mu      sync.Mutex // guards the following fields
	replica *replica.Replica
	refusal error // ErrKeyType or ErrClosed
}

func (n *Node) prepareDocs(k crypto.PrivKey, o Options) {
	d := &documents{attachments: n.attachments, serving: make(chan struct{})}
	raw, err := k.Raw()
	if err != nil || k.Type() != crypto.Ed25519 {
		d.refusal = ErrKeyType
	}
	d.options = replica.Options{Store: n.guardedState(), Key: ed25519.PrivateKey(raw), Window: o.DocWindow, TrashTime: o.TrashTime, Host: n.host,
		OnFault: n.scores.Report, Keep: n.keepOptions(o), AutoCompact: o.AutoCompact, Logger: o.Logger,
		HasUnsent: n.hasUnsent, BeforeErase: n.removeReadings, OnServing: sync.OnceFunc(func() { close(d.serving) })}
	if n.topics != nil {
		d.options.Topics, d.options.Locator = n.topics, internet.Members{Documents: n.topics, DHT: n.dht}
	}
	n.docs, n.closers = d, append(n.closers, d.close)
}

// countRestored counts the documents and workspaces that are unconfirmed since a restore. It leaves out unreadable ones.
func (n *Node) countRestored(ctx context.Context) (count int) {
	docs, err := n.Docs()
	if err != nil {
		return 0
	}
	for _, d := range docs.Docs() {
		if u, _ := d.Unconfirmed(ctx); u.Restored && d.Workspace() == nil {
			count++
		}
	}
	return count
}

func (n *Node) syncsDocs() bool {
	docs, err := n.Docs()
	return err == nil && docs.Online()
}

// syncPeers returns the other devices of the private documents.
func (n *Node) syncPeers(ctx context.Context) ([]replica.Peer, error) {
	docs, err := n.Docs()
	if err != nil {
		return nil, err
	}
	return docs.Peers(ctx)
}

// removeReadings removes the commands' record of a document, which names its keys.
func (n *Node) removeReadings(doc commit.ID) error {
	if n.folder == nil {
		return nil
	}
	return n.folder.RemoveReadings(doc.String())
}

// open returns the replica. One that was opened is returned after close too.
func (d *documents) open(ctx context.Context) (_ *replica.Replica, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.replica != nil {
		return d.replica, nil
	}
	if d.refusal != nil {
		return nil, fmt.Errorf("open documents: %w", d.refusal)
	}
	d.attachments.Load()
	if d.replica, err = replica.Open(ctx, d.options); err == nil {
		d.attachments.Follow(d.replica)
	}
	return d.replica, err
}

// close closes the replica from a goroutine of its own. It refuses to be closed from within
// the function of an Update, but the state beneath it is closed next in any case.
func (d *documents) close() error {
	d.mu.Lock()
	r := d.replica
	d.refusal = ErrClosed
	d.mu.Unlock()
	if r == nil {
		return nil
	}
	closed := make(chan error)
	go func() { closed <- r.Close() }()
	return <-closed
}

// startDocs syncs documents until stop is called, which waits for the end. It returns once peers are answered, since
// a ticket may be redeemed as soon as Open has returned.
func (n *Node) startDocs() (stop func()) {
	docs, err := n.Docs()
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := docs.Run(ctx); err != nil {
			n.log.Error("protocol stopped with an error", "protocol", "documents", "err", err)
		}
	}()
	select {
	case <-n.docs.serving:
	case <-ended:
	}
	return func() { cancel(); <-ended }
}

// guardedState returns the state, which refuses writes if the repo is read-only.
func (n *Node) guardedState() ds.Batching {
	if n.readOnly {
		return unwritable{n.state}
	}
	return n.state
}

// unwritable is a state that refuses documents, because it is a copy that will be discarded.
type unwritable struct{ ds.Batching }

func (unwritable) Put(context.Context, ds.Key, []byte) error { return ErrReadOnly }
func (unwritable) Delete(context.Context, ds.Key) error      { return ErrReadOnly }
func (unwritable) Batch(context.Context) (ds.Batch, error)   { return nil, ErrReadOnly }

// served returns the source of the blocks that the exchange serves.
func (n *Node) served() blockstore.Store {
	docs, err := n.Docs()
	if err != nil {
		return n.store
	}
	return servedBlocks{n.store, docs}
}

// servedBlocks are the blocks that are served: those of the store, and commits of documents while those are online.
type servedBlocks struct {
	blockstore.Store
	docs *replica.Replica
}

func (s servedBlocks) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := s.Store.Get(ctx, c)
	if errors.Is(err, block.ErrNotFound) && c.Type() == cid.DagCBOR && s.docs.Online() {
		return s.docs.Block(ctx, c)
	}
	return b, err
}

func (s servedBlocks) Size(ctx context.Context, c cid.Cid) (int, error) {
	n, err := s.Store.Size(ctx, c)
	if errors.Is(err, block.ErrNotFound) && c.Type() == cid.DagCBOR && s.docs.Online() {
		b, err := s.docs.Block(ctx, c)
		return b.Size(), err
	}
	return n, err
}
