// Package outage keeps a fetch alive while its sources are away.
//
// A [Wait] repeats the requests of one exchange session for as long as a source may come back (wait.go). Meanwhile it
// redials the sources, and searches for others (reconnect.go). Of a ticket it knows only what [Ticket] says.
package outage

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// Options are the parts of a node that waits need. All fields but Paused are required.
type Options struct {
	Host      host.Host
	Paused    func() bool  // reports whether the host refuses all dials, which looks like a ban
	Store     block.Getter // may get a block while a fetch waits for it
	Providers func(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error]
	Spawn     func(func(context.Context)) // runs a function in the background, until the node closes
	Logger    *slog.Logger
}

// A Fetch is one session of the exchange.
type Fetch struct {
	Session  *exchange.Session
	Done     <-chan struct{} // closed when the session ends
	Patience redial.Patience
	Root     func() cid.Cid           // the CID that the fetch began with
	DAG      *atomic.Pointer[cid.Cid] // the root that is fetched as a whole, if any
	Ticket   *Ticket                  // nil for public blocks
}

// A Ticket limits a fetch to the peers that have proven it.
type Ticket struct {
	Key      cid.Cid       // of its provider records
	Issuer   peer.AddrInfo // zero if this node has issued it
	Internet bool

	Proven     func(peer.ID) bool
	Prove      func(context.Context, peer.ID) error
	FindIssuer func(context.Context) // looks the issuer up, and proves the ticket to it
	// Contact describes the last exchange of proofs with the issuer. slow means that the issuer has answered a dial, and
	// that the line has not carried the rest in time.
	Contact func() (running, slow bool)
}

// Waits are those of one node. Its methods are safe for concurrent use.
type Waits struct {
	o Options

	mu      sync.Mutex         // guards the following field
	stalled map[*Wait]struct{} // those that are reconnecting to their sources
}

// New returns the Waits of a node.
func New(o Options) *Waits { return &Waits{o: o, stalled: make(map[*Wait]struct{})} }

// Mark gives the transfers that have lost their sources the phase "waiting", and returns the list.
func (ws *Waits) Mark(list []exchange.Transfer) []exchange.Transfer {
	waiting := make(map[cid.Cid]bool)
	ws.mu.Lock()
	for w := range ws.stalled {
		if root := w.DAG.Load(); root != nil && w.waiting.Load() {
			waiting[*root] = true
		}
	}
	ws.mu.Unlock()

	for i := range list {
		if waiting[list[i].Root] {
			list[i].Phase = string(redial.PeerAway)
		}
	}
	return list
}

// listStalled makes a stalled fetch visible to Mark until unlist is called.
func (ws *Waits) listStalled(w *Wait) (unlist func()) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.stalled[w] = struct{}{}
	return func() {
		ws.mu.Lock()
		defer ws.mu.Unlock()
		delete(ws.stalled, w)
	}
}
