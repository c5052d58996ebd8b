// Package holders finds and tests the holders of tickets. Bitswap serves a block to any peer that knows its CID, and a DHT search
// reveals that CID. This package confines both to the holders of a ticket: the peers that know its secret.
//
// It stores the tickets that a node has issued or received (keyring.go, received.go), and exchanges proofs of them with peers
// (proof.go). Package access asks [Holders.Proof] before it serves a private block, and package share issues the tickets.
//
// Read grants.go first, which records the proofs, and then reader.go, which fetches. A [Reader] runs one exchange
// session per ticket (session.go), so that only proven peers see a private CID. Holders find each other by
// provider records under a rendezvous key that reveals nothing to other peers (find.go, rendezvous.go). A fetch ends with its
// ticket (withdrawal.go), and without one it needs proof that the content is public (ticketless.go). A read for a stranger takes
// from holders only the blocks that they call public (public_fetch.go, vouch.go), and fetches a private block like a
// missing one (public_copy.go).
//
// A valid ticket is one that has neither expired nor been withdrawn. A live ticket is one whose content has versions; its
// holders pass on the signed head of the newest version (head.go, follow.go), and tell the issuer which one they have
// (receipt.go). A legacy ticket needs no proof, and only keeps its CIDs from the DHT.
//
// Invariant: a peer receives a private block, or its CID, only while it has proven a valid ticket whose DAG contains that
// block. The exceptions are bytes that a public source has sent too, and CIDs that a stranger has asked for.
package holders

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/followers"
	"github.com/p2pnode/p2pnode/node/internal/access/neighbours"
	"github.com/p2pnode/p2pnode/node/internal/access/receivers"
	"github.com/p2pnode/p2pnode/node/internal/access/reqresp"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/node/internal/outage"
)

// followedPerPeerMax is how many requests for heads, and receiptsPerPeerMax how many receipts, of one peer are answered
// at a time.
const (
	followedPerPeerMax = 256
	receiptsPerPeerMax = 64
)

// Options says how to open Holders. All fields are required.
type Options struct {
	State  ds.Batching        // keeps the received tickets
	Store  blockstore.Store   // holds the blocks
	IsLeaf func(cid.Cid) bool // see dag.Walker
	Denies func(cid.Cid) bool // by a denylist
	Blocks *access.Blocks
	Shares func(context.Context) []share.Share // reads the issued tickets: see Load
	Keeps  func(context.Context, cid.Cid) bool // reports whether a root is pinned, or an unfinished download
	Life   *lifetime.Lifetime                  // ends all work in the background, and waits for it
	Logger *slog.Logger

	// Followers learns who follows the issued live tickets.
	Followers *followers.Book
	// Admitted gets each peer that proves an issued ticket. It must not block.
	Admitted func(host.Host, receivers.Receiver)
	// Refused gets each request for a proof that fits no valid ticket. It must not block.
	Refused func(from peer.ID, request []byte)
}

// Router is the DHT.
type Router interface {
	FindProviders(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error]
	FindPeer(ctx context.Context, id peer.ID) (peer.AddrInfo, error)
	ProvideNew(ctx context.Context, keys ...cid.Cid) error
}

// Network has the parts that only an online node has. All fields are required.
type Network struct {
	Host       host.Host
	Router     Router
	Exchange   *exchange.Exchange
	Neighbours *neighbours.Screen // says which peers may learn a public CID; may be nil
	Internet   Internet           // may be nil
	Paused     func() bool        // reports whether the host refuses all dials, which looks like a ban; may be nil
}

// Holders knows a node's tickets and the peers that have proven them. Its methods are safe for concurrent use,
// except Attach.
type Holders struct {
	o        Options
	net      Network // zero when offline
	proofs   *reqresp.Protocol
	heads    *reqresp.Protocol
	receipts *reqresp.Protocol
	vouches  *reqresp.Protocol
	waits    *outage.Waits // nil when offline
	began    time.Time
	salt     string        // of decoys
	meetings chan struct{} // a token for each running search for other holders
	proving  sync.Map      // of *runningProof, by proofKey
	written  receiptLog
	uploads  uploads

	loading   sync.Once
	receiving sync.Mutex    // held while received tickets are written
	changes   atomic.Uint64 // rises when a peer may have come to hold private blocks that are unknown here
	repruning atomic.Bool   // a second pruning of the labels is due

	mu       sync.RWMutex // guards the following fields
	ring     keyring
	newer    map[cid.Cid]bool                     // during Load, the roots that Issued has changed
	grants   map[peer.ID]map[access.Scope]*holder // the tickets that connected peers have proven
	sessions map[*session]struct{}                // running fetches by ticket
	reading  map[access.Scope]int                 // running Readers, by the ticket that they began with
	sharing  shareIndex
	sought   map[cid.Cid]int // running public reads of hidden blocks
	news     chan struct{}   // closed and replaced when a ticket ends, or its head or sources change
}

// Open reads the received tickets from the state, and has o.Blocks consult the tickets.
func Open(ctx context.Context, o Options) (*Holders, error) {
	h := &Holders{o: o, began: time.Now(), salt: rand.Text(), meetings: make(chan struct{}, meetingsMax), ring: newKeyring(),
		grants: make(map[peer.ID]map[access.Scope]*holder), sessions: make(map[*session]struct{}),
		reading: make(map[access.Scope]int), sought: make(map[cid.Cid]int), news: make(chan struct{})}
	h.proofs = &reqresp.Protocol{Life: o.Life, RequestSize: 1 + sha256.Size, AnswerSize: sha256.Size,
		Timeout: proofTime, AnswersPerPeerMax: answersPerPeerMax}
	h.heads = &reqresp.Protocol{Life: o.Life, RequestSize: headRequestSize, AnswerSize: headAnswerSize,
		Timeout: headWait + proofTime, AnswersPerPeerMax: followedPerPeerMax}
	h.receipts = &reqresp.Protocol{Life: o.Life, RequestSize: receiptSize, AnswerSize: 1, Timeout: proofTime, AnswersPerPeerMax: receiptsPerPeerMax}
	h.vouches = &reqresp.Protocol{Life: o.Life, RequestSize: vouchBatch * paddedCIDSize, AnswerSize: vouchBatch,
		Timeout: proofTime, AnswersPerPeerMax: 2 * vouchesMax}
	if err := h.loadReceived(ctx); err != nil {
		return nil, err
	}
	o.Blocks.Consult(h)
	return h, nil
}

// Attach answers proofs and requests for heads on a network until detach is called. It must be called before the exchange runs.
func (h *Holders) Attach(net Network) (detach func()) {
	h.net = net
	h.waits = outage.New(outage.Options{Host: net.Host, Paused: net.Paused, Store: h.o.Store, Providers: h.Providers, Spawn: h.spawn, Logger: h.o.Logger})
	gone := &network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) { h.revokeIfGone(c.RemotePeer()) }}
	net.Host.Network().Notify(gone)
	net.Host.SetStreamHandler(protocolID, h.proofs.Handler(net.Host, h.respond))
	net.Host.SetStreamHandler(headProtocolID, h.heads.Handler(net.Host, h.respondHead))
	net.Host.SetStreamHandler(receiptProtocolID, h.receipts.Handler(net.Host, h.respondReceipt))
	net.Host.SetStreamHandler(vouchProtocolID, h.vouches.Handler(net.Host, h.respondVouch))
	return func() {
		net.Host.RemoveStreamHandler(vouchProtocolID)
		net.Host.RemoveStreamHandler(receiptProtocolID)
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

// Transfers lists the exchange's transfers on an online node, with the phases of Reader.Progress.
func (h *Holders) Transfers() []exchange.Transfer { return h.waits.Mark(h.net.Exchange.Transfers()) }

// Reconsider has the exchange apply a change of tickets or labels to these peers, or to all if none is given.
func (h *Holders) Reconsider(peers ...peer.ID) {
	if h.net.Exchange != nil {
		h.net.Exchange.Reconsider(peers...)
	}
}

// sleep is like backoff.Sleep, but also returns false when done is closed.
func sleep(ctx context.Context, done <-chan struct{}, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-done:
	case <-ctx.Done():
	}
	return false
}
