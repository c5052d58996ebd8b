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
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node/internal/host/internet"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
)

// ErrKeyType means that the node's key is not Ed25519, which editing documents requires.
var ErrKeyType = errors.New("key is not Ed25519")

// Docs returns the node's documents. The error is ErrKeyType or ErrClosed.
func (n *Node) Docs() (*replica.Replica, error) {
	if err := n.life.Err(); err != nil {
		return nil, fmt.Errorf("open documents: %w", err)
	}
	if n.docs == nil {
		return nil, fmt.Errorf("open documents: %w", ErrKeyType)
	}
	return n.docs, nil
}

// openDocs opens the documents. Nothing runs yet.
func (n *Node) openDocs(ctx context.Context, k crypto.PrivKey, o Options) error {
	if k.Type() != crypto.Ed25519 {
		return nil
	}
	raw, err := k.Raw()
	if err != nil {
		return fmt.Errorf("open documents: %w", err)
	}
	r := replica.Options{Store: n.guardedState(), Key: ed25519.PrivateKey(raw), Window: o.DocWindow, Host: n.host, Judge: p2phost.DocsJudge{Book: n.scores}, BeforePrivate: n.upgrade, Keep: n.keepOptions(o), Logger: o.Logger}
	n.docsServing = make(chan struct{})
	r.OnServing = sync.OnceFunc(func() { close(n.docsServing) })
	if n.topics != nil {
		r.Topics, r.Locator = n.topics, internet.Members{Documents: n.topics, DHT: n.dht}
	}
	if n.docs, err = replica.Open(ctx, r); err != nil {
		return err
	}
	n.closers = append(n.closers, n.closeDocs)
	return nil
}

// closeDocs closes the documents from a goroutine of its own. They refuse to be closed from within
// the function of an Update, but the state beneath them is closed next in any case.
func (n *Node) closeDocs() error {
	closed := make(chan error)
	go func() { closed <- n.docs.Close() }()
	return <-closed
}

// startDocs syncs documents until stop is called, which waits for the end. It returns once peers are answered, since
// a ticket may be redeemed as soon as Open has returned.
func (n *Node) startDocs() (stop func()) {
	if n.docs == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := n.docs.Run(ctx); err != nil {
			n.log.Error("protocol stopped with an error", "protocol", "documents", "err", err)
		}
	}()
	if n.host != nil {
		select {
		case <-n.docsServing:
		case <-ended:
		}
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

// unwritable is a state that takes no documents: it is a copy that is thrown away.
type unwritable struct{ ds.Batching }

func (unwritable) Put(context.Context, ds.Key, []byte) error { return ErrReadOnly }
func (unwritable) Delete(context.Context, ds.Key) error      { return ErrReadOnly }
func (unwritable) Batch(context.Context) (ds.Batch, error)   { return nil, ErrReadOnly }

// served is what the exchange serves.
func (n *Node) served() blockstore.Store {
	if n.docs == nil {
		return n.store
	}
	return servedBlocks{n.store, n.docs}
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
