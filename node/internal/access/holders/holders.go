// Package holders implements access control for private blocks: it connects the peers that hold the same ticket and
// decides what each may read.
//
// It stores the tickets that a node has issued or received, proves them to peers, and finds other holders by provider
// records under a rendezvous key that reveals nothing to outsiders. It routes each fetch so that only proven peers
// see a private CID. node/internal/access/labels labels the private blocks, and node/internal/access/share issues the tickets.
//
// The holders of a live share also pass on its heads: see head.go and follow.go.
//
// Invariant: a peer receives a private block, or its CID, only while it has proven a live ticket whose DAG contains
// that block.
package holders

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"iter"
	"log/slog"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/node/internal/access/labels"
	"github.com/p2pnode/p2pnode/node/internal/access/reqresp"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
)

// Options says how to open Holders. All fields are required.
type Options struct {
	State  ds.Batching        // keeps the received tickets
	Store  blockstore.Store   // holds the blocks
	IsLeaf func(cid.Cid) bool // see dag.Walker
	Labels *labels.Labels
	Shares func(context.Context) []share.Share // reads the issued tickets: see Load
	Life   *lifetime.Lifetime                  // ends all work in the background, and waits for it
	Logger *slog.Logger
}

// Router is the DHT.
type Router interface {
	FindProviders(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error]
	FindPeer(ctx context.Context, id peer.ID) (peer.AddrInfo, error)
	ProvideNew(ctx context.Context, keys ...cid.Cid) error
}

// Network is what an online node adds. All fields are required.
type Network struct {
	Host     host.Host
	Router   Router
	Exchange *exchange.Exchange
	Internet Internet // may be nil
}

// Holders knows a node's tickets and the peers that have proven them. Its methods are safe for concurrent use, but
// for Attach.
type Holders struct {
	o        Options
	net      Network // zero when offline
	proofs   *reqresp.Protocol
	heads    *reqresp.Protocol
	began    time.Time
	salt     string        // of decoys
	meetings chan struct{} // a token for each that runs

	loading   sync.Once
	receiving sync.Mutex // held while received tickets are written

	mu      sync.RWMutex // guards the following fields
	ring    keyring
	newer   map[cid.Cid]bool                      // during Load, the roots that Issued has changed
	grants  map[peer.ID]map[labels.Scope]struct{} // the tickets that connected peers have proven
	lanes   map[*lane]struct{}                    // running fetches by ticket
	stalled map[*wait]struct{}                    // fetches that are reconnecting to their sources
	news    chan struct{}                         // closed and replaced when a ticket ends or gets a head
}

// Open reads the received tickets from the state.
func Open(ctx context.Context, o Options) (*Holders, error) {
	h := &Holders{o: o, began: time.Now(), salt: rand.Text(), meetings: make(chan struct{}, meetingsMax), ring: newKeyring(),
		grants: make(map[peer.ID]map[labels.Scope]struct{}), lanes: make(map[*lane]struct{}),
		stalled: make(map[*wait]struct{}), news: make(chan struct{})}
	h.proofs = &reqresp.Protocol{Life: o.Life, RequestSize: 1 + sha256.Size, AnswerSize: sha256.Size,
		Timeout: proofTime, AnswersPerPeerMax: answersPerPeerMax}
	h.heads = &reqresp.Protocol{Life: o.Life, RequestSize: headRequestSize, AnswerSize: headAnswerSize,
		Timeout: headWait + proofTime, AnswersPerPeerMax: receivedMax}
	if err := h.loadReceived(ctx); err != nil {
		return nil, err
	}
	return h, nil
}

// Attach answers proofs and requests for heads on a network until detach is called. It must be called before the exchange runs.
func (h *Holders) Attach(net Network) (detach func()) {
	h.net = net
	gone := &network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) { h.revokeIfGone(c.RemotePeer()) }}
	net.Host.Network().Notify(gone)
	net.Host.SetStreamHandler(protocolID, h.proofs.Handler(h.respond))
	net.Host.SetStreamHandler(headProtocolID, h.heads.Handler(h.respondHead))
	return func() {
		net.Host.RemoveStreamHandler(headProtocolID)
		net.Host.RemoveStreamHandler(protocolID)
		net.Host.Network().StopNotify(gone)
	}
}

// spawn runs f in the background, unless the node is closed.
func (h *Holders) spawn(f func(context.Context)) {
	go func() {
		if ctx, call, err := h.o.Life.Admit(context.Background()); err == nil {
			defer call.End(nil)
			f(ctx)
		}
	}()
}

// Reconsider has the exchange apply a change of tickets or labels to these peers, or to all if none is given.
func (h *Holders) Reconsider(peers ...peer.ID) {
	if h.net.Exchange != nil {
		h.net.Exchange.Reconsider(peers...)
	}
}

// sleep is backoff.Sleep that done cuts short too.
func sleep(ctx context.Context, done <-chan struct{}, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-done:
	case <-ctx.Done():
	}
	return false
}
