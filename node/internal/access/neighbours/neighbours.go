// Package neighbours keeps the CIDs of public content from the peers that a node merely meets. Anyone can join the
// default network, and a peer that learns a CID can fetch its content.
//
// A neighbour is a peer that the node's owner has not named. The exchange asks [Screen.Clearance] before it names a CID
// to a peer, and the screen then challenges a neighbour to prove that it knows the CID already (challenge.go). A proof
// covers the blocks below that CID too (lineage.go). To answer the challenges of others, the screen lists the stored
// blocks by a hint (index.go). Provider records are the business of dht.Blinding. docs/protocols/neighbours.md has the
// protocol.
//
// Invariant: a CID is cleared for a neighbour only if that peer has shown to know it or a public block above it, or a
// party that knows the CID has said so.
package neighbours

import (
	"context"
	"errors"
	"hash/maphash"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/node/internal/access/reqresp"
)

const (
	// absentMax is how many neighbours are remembered besides the connected ones.
	absentMax = 256
	// knownMax is how many CIDs one neighbour is remembered to know, and questionsMax how many others it has been asked
	// about. Each use renews one, and a forgotten one is asked again.
	knownMax     = 1024
	questionsMax = 1024
	// repeatPause is how long a neighbour's failure to prove a CID stands. It may get the block at any time.
	repeatPause = time.Second
	// staleTime is the age from which such a failure says nothing, so that a fetch awaits the next answer as it does the first.
	staleTime = 5 * time.Second
)

// ErrUnnamed means that a CID is kept from a neighbour.
var ErrUnnamed = errors.New("in the default network, a peer that this node has not named is told no new CID")

// Options configure a Screen. All fields are required.
type Options struct {
	Life *lifetime.Lifetime
	Host host.Host
	// Blocks lists the stored blocks, the most important first. It may repeat one.
	Blocks func(context.Context) iter.Seq2[cid.Cid, error]
	// Serves reports whether a block is stored, and a peer would get it by its CID.
	Serves func(context.Context, peer.ID, cid.Cid) bool
	// PublicLinks returns the links of a block, or none if it is private.
	PublicLinks func(block.Block) []cid.Cid
	// Recorded reports whether a peer has stored a provider record here under the plain multihash of a CID.
	Recorded func(context.Context, peer.ID, cid.Cid) bool
	// Changed is called with a peer for which Clearance has new answers. It must not block.
	Changed func(...peer.ID)
	Logger  *slog.Logger
}

// Screen implements exchange.Screen. Its methods are safe for concurrent use. A nil Screen trusts every peer, as in a
// network that has a name or a key.
type Screen struct {
	o          Options
	challenges *reqresp.Protocol
	stored     *index
	seed       maphash.Seed

	mu         sync.Mutex // guards the following fields, and the neighbours
	named      map[peer.ID]bool
	peered     map[peer.ID]bool
	neighbours map[peer.ID]*neighbour
	lineage    lineage
}

// A blockID stands for a multihash in memory. Its seed is secret, so no peer can make two collide.
type blockID uint64

func (s *Screen) idOf(c cid.Cid) blockID { return blockID(maphash.Bytes(s.seed, c.Hash())) }

// recent is an LRU cache by block. It is an interface, or each user of a node would compile all of the cache's methods.
type recent[V any] interface {
	Add(blockID, V) (evicted bool)
	Get(blockID) (V, bool)
	Peek(blockID) (V, bool)
	Remove(blockID) (present bool)
	Values() []V
	Len() int
}

// A neighbour has what one peer knows, and what it is asked. Many questions in vain thus displace no proof.
type neighbour struct {
	known     recent[struct{}]
	questions recent[*question]
	queue     []cid.Cid // to be asked
	workers   int       // goroutines that empty the queue
}

// A question is a CID that a fetch would like to name to a neighbour, which has not proven it.
type question struct {
	cid      cid.Cid
	hint     hint
	state    questionState
	failedAt time.Time // of the last challenge
}

type questionState uint8

const (
	unasked  questionState = iota // it waits for room in the queue, and so do fetches
	asking                        // a challenge is under way, and fetches wait for it
	failed                        // the last challenge has brought no proof
	reasking                      // a challenge is under way soon after a failed one
)

// New returns a screen that trusts no peer yet.
func New(o Options) *Screen {
	s := &Screen{o: o, seed: maphash.MakeSeed(), stored: newIndex(o),
		named: make(map[peer.ID]bool), peered: make(map[peer.ID]bool), neighbours: make(map[peer.ID]*neighbour)}
	s.lineage = newLineage(s.idOf)
	s.challenges = &reqresp.Protocol{Life: o.Life, RequestSize: batchSize * entrySize, AnswerSize: batchSize * tagSize,
		Timeout: challengeTime, AnswersPerPeerMax: 4 * workersMax} // cancelled requests count until their resets arrive
	return s
}

// Attach answers challenges until detach is called, which never fails.
func (s *Screen) Attach() (detach func() error) {
	s.o.Host.SetStreamHandler(protocolID, s.challenges.Handler(s.o.Host, s.respond))
	return func() error { s.o.Host.RemoveStreamHandler(protocolID); return nil }
}

// Name trusts a peer with all CIDs from now on.
func (s *Screen) Name(p peer.ID) {
	if s == nil {
		return
	}
	s.mu.Lock()
	s.named[p] = true
	s.mu.Unlock()
	s.o.Changed(p)
}

// SetPeered trusts a peer with all CIDs for as long as it is among the node's peering peers.
func (s *Screen) SetPeered(p peer.ID, peered bool) {
	if s == nil {
		return
	}
	s.mu.Lock()
	if peered {
		s.peered[p] = true
	} else {
		delete(s.peered, p)
	}
	s.mu.Unlock()
	s.o.Changed(p)
}

// Trusts reports whether a peer may learn any CID.
func (s *Screen) Trusts(p peer.ID) bool {
	if s == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.named[p] || s.peered[p]
}

// Clearance implements exchange.Screen. It challenges a neighbour in the background for c and the blocks above it,
// unless that peer has just failed to prove them.
func (s *Screen) Clearance(p peer.ID, c cid.Cid) exchange.Clearance {
	if s.Trusts(p) {
		return exchange.Trusted
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.neighbour(p)
	if s.isProven(n, c) {
		return exchange.Proven
	}

	clearance := exchange.Withheld
	for id, above := range s.lineage.from(c) {
		q := n.question(id, above)
		s.challengeIfDue(p, n, q)
		if q.state == unasked || q.state == asking {
			clearance = exchange.Pending
		}
	}
	return clearance
}

// isProven reports whether a neighbour knows c or a block above it. mu is held.
func (s *Screen) isProven(n *neighbour, c cid.Cid) bool {
	for id := range s.lineage.from(c) {
		if _, ok := n.known.Get(id); ok {
			return true
		}
	}
	return false
}

// Cleared returns those of the CIDs that a connected peer may be told. Unlike Clearance, it waits for its challenges.
func (s *Screen) Cleared(ctx context.Context, p peer.ID, cids ...cid.Cid) []cid.Cid {
	if s.Trusts(p) {
		return cids
	}
	isProven := func(c cid.Cid) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.isProven(s.neighbour(p), c)
	}
	for batch := range slices.Chunk(slices.DeleteFunc(slices.Clone(cids), isProven), batchSize) {
		s.challenge(ctx, p, batch)
	}
	return slices.DeleteFunc(slices.Clone(cids), func(c cid.Cid) bool { return !isProven(c) })
}

// Heard records that a peer knows a CID. It implements exchange.Screen.
func (s *Screen) Heard(p peer.ID, c cid.Cid) {
	if s.Trusts(p) {
		return
	}
	s.mu.Lock()
	n, id := s.neighbour(p), s.idOf(c)
	n.known.Add(id, struct{}{})
	wasAsked := n.questions.Remove(id)
	s.mu.Unlock()

	if wasAsked { // otherwise no fetch was held back
		s.o.Changed(p)
	}
}

// neighbour returns the entry of a peer, which may be new. mu is held.
func (s *Screen) neighbour(p peer.ID) *neighbour {
	if n := s.neighbours[p]; n != nil {
		return n
	}
	if len(s.neighbours) >= absentMax {
		s.forgetAbsent()
	}
	known, _ := simplelru.NewLRU[blockID, struct{}](knownMax, nil) // the sizes are positive
	questions, _ := simplelru.NewLRU[blockID, *question](questionsMax, nil)
	s.neighbours[p] = &neighbour{known: known, questions: questions}
	return s.neighbours[p]
}

// forgetAbsent forgets neighbours that are not connected, until fewer than absentMax are left. mu is held.
func (s *Screen) forgetAbsent() {
	absent := 0
	for p := range s.neighbours {
		if len(s.o.Host.Network().ConnsToPeer(p)) > 0 {
			continue
		}
		absent++
		if absent >= absentMax {
			delete(s.neighbours, p)
		}
	}
}

// question returns the neighbour's question for a CID, which may be new.
func (n *neighbour) question(id blockID, c cid.Cid) *question {
	q, ok := n.questions.Get(id)
	if !ok {
		q = &question{cid: c, hint: hintOf(c.Hash())}
		n.questions.Add(id, q)
	}
	return q
}
