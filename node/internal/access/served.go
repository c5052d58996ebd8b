package access

import (
	"context"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// A Prover knows what connected peers have proven.
type Prover interface {
	// Proof returns what a peer has proven about a block with a label. It does no I/O, and its cost does not depend on the
	// peer's other proofs.
	Proof(p peer.ID, c cid.Cid, label Label) Proof
}

// Peers tells the peers apart. All fields are required.
type Peers struct {
	Outsider func(peer.ID) bool
	Provers  []Prover
	Denies   func(cid.Cid) bool // by a denylist, which no proof overrides
}

// Served is the store as peers see it.
type Served struct {
	blocks *Blocks
	peers  Peers
}

// Served returns the store as these peers see it.
func (b *Blocks) Served(peers Peers) *Served { return &Served{b, peers} }

// MayServe reports whether a peer may have a block. It reads only indexes, and errs on the private side until the labels
// have settled.
func (s *Served) MayServe(p peer.ID, c cid.Cid) bool {
	if s.peers.Denies(c) {
		return false
	}
	reader := Peer
	if s.peers.Outsider(p) {
		reader = Outsider
	}

	// A share's proof holds whatever the label, and is all in memory. So the blocks of a share cost no lookup.
	unknown := Label{Origin: Added}
	if allows(unknown, roots{}, reader, s.proof(p, c, unknown)) {
		return true
	}

	status := s.blocks.Status(c)
	return allows(status.Label, roots{public: status.Public, copy: status.Copy}, reader, s.proof(p, c, status.Label))
}

func (s *Served) proof(p peer.ID, c cid.Cid, label Label) (proof Proof) {
	for _, prover := range s.peers.Provers {
		proof |= prover.Proof(p, c, label)
	}
	return proof
}

// Exchange returns the options of an exchange that works on a store under the rule: it serves each peer only what that
// peer may see, follows no secret link in public, and labels a fetched block before it stores it. links parses a block.
func (s *Served) Exchange(store blockstore.Store, links func(block.Block) ([]cid.Cid, error)) exchange.Options {
	// The exchange may fetch a link before any reader has seen it, so those of a private block get its label first.
	inheritingLinks := func(b block.Block) ([]cid.Cid, error) {
		cids, err := links(b)
		s.blocks.Inherit(context.Background(), b.Cid(), cids)
		return cids, err
	}
	return exchange.Options{Store: s.blocks.Guard(store), MayServe: s.MayServe, Outsider: s.peers.Outsider, Secret: s.blocks.Secret,
		Links: inheritingLinks, IsLeaf: s.blocks.o.IsLeaf}
}
