package dht

import (
	"context"
	"crypto/sha256"
	"iter"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"
)

// A provider record tells its servers a multihash, and with that they can fetch the content. Under Options.Blinding,
// records and lookups of content use a hash of the multihash. docs/protocols/neighbours.md has the protocol.

const (
	// blindingDomain precedes a multihash in its blinded key.
	blindingDomain = "p2pnode/provider/blinded/1\x00"
	// confidantsMax is how many trusted peers one search asks by the plain multihash.
	confidantsMax = 8
)

// Blinding keeps the multihashes of content from other peers. All fields are required.
type Blinding struct {
	// IsKey reports whether a provided CID is no content, but a key under which peers meet. It is published as it is.
	IsKey func(context.Context, cid.Cid) bool
	// Trusts reports whether a peer may learn any multihash. It must not block.
	Trusts func(peer.ID) bool
	// Knows is called for a provider that FindContent has found under the plain multihash, before it is yielded. That
	// record has come from the provider itself, or from a trusted peer. It must not block.
	Knows func(peer.ID, cid.Cid)
}

// blind returns the key that stands for a multihash among strangers. It looks like that of any block.
func blind(h multihash.Multihash) multihash.Multihash {
	digest := sha256.Sum256(append([]byte(blindingDomain), h...))
	return append(multihash.Multihash{multihash.SHA2_256, sha256.Size}, digest[:]...)
}

// publishedAs returns the key under which other peers keep this node's record of a hash.
func (d *DHT) publishedAs(ctx context.Context, h multihash.Multihash) multihash.Multihash {
	if d.o.Blinding == nil || d.o.Blinding.IsKey(ctx, cid.NewCidV1(cid.Raw, h)) {
		return h
	}
	return blind(h)
}

// recordSpace names the network and the kind of keys in which records are published. All are due when it changes.
func (d *DHT) recordSpace() networkName {
	if d.o.Blinding != nil {
		return d.network + "/blinded"
	}
	return d.network
}

// FindContent is FindProviders for the CID of a block, as opposed to a key under which peers meet. With
// Options.Blinding, only trusted peers learn c. Without, the two are the same.
func (d *DHT) FindContent(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	if d.o.Blinding == nil {
		return d.FindProviders(ctx, c)
	}
	return d.search(ctx, c, (*DHT).blindedProviders)
}

// blindedProviders passes on the providers under a CID's blinded key, and those that are known under the plain one.
func (d *DHT) blindedProviders(ctx context.Context, k *core, c cid.Cid, found func(peer.AddrInfo)) {
	var passing sync.Mutex // found takes one provider at a time, and may block
	pass := func(p peer.AddrInfo) {
		passing.Lock()
		defer passing.Unlock()
		found(p)
	}
	passKnowing := func(providers []peer.AddrInfo) {
		for _, p := range providers {
			d.o.Blinding.Knows(p.ID, c)
			pass(p)
		}
	}

	var asking sync.WaitGroup
	defer asking.Wait()
	for _, p := range d.confidants(k) {
		asking.Go(func() {
			answer, _ := k.MessageSender().SendRequest(ctx, p, pb.NewMessage(pb.Message_GET_PROVIDERS, c.Hash(), 0)) // nil names none
			passKnowing(providersIn(answer))
		})
	}
	stored, _ := k.ProviderStore().GetProviders(ctx, c.Hash()) // after an error, the peers' records count alone
	passKnowing(stored)
	d.providers(ctx, k, blind(c.Hash()), pass)
}

// confidants returns the trusted servers that a search asks by the plain multihash. In a network that is larger than one
// answer they would rarely have the record, and would see all of the node's searches.
func (d *DHT) confidants(k *core) []peer.ID {
	if d.fullAnswers.Load() {
		return nil
	}
	peers := slices.DeleteFunc(k.RoutingTable().ListPeers(), func(p peer.ID) bool { return !d.o.Blinding.Trusts(p) || !connected(k, p) })
	return peers[:min(len(peers), confidantsMax)]
}

// confide gives the trusted ones among the recipients the plain records of blinded items too, for the peers that search
// by the multihash. Nothing depends on their confirmation.
func (d *DHT) confide(ctx context.Context, k *core, to *recipients, items []item) {
	if d.o.Blinding == nil {
		return
	}
	var plain []item
	for _, it := range items {
		if it.isBlinded() {
			plain = append(plain, item{name: it.hash})
		}
	}
	records, err := d.providerRecords(k, plain)
	if err != nil || len(records) == 0 { // the blinded records have met the same error
		return
	}

	var tasks sync.WaitGroup
	for i, p := range to.peers {
		if !to.failed[i] && d.o.Blinding.Trusts(p) {
			tasks.Go(func() { d.deliver(ctx, p, records) })
		}
	}
	tasks.Wait()
}

// RecordedBy reports whether a peer has stored a provider record here under the plain multihash of c.
func (d *DHT) RecordedBy(ctx context.Context, p peer.ID, c cid.Cid) bool {
	ctx, k, leave, err := d.gate.enter(ctx)
	if err != nil {
		return false
	}
	defer leave()
	stored, _ := k.ProviderStore().GetProviders(ctx, c.Hash()) // a record that cannot be read shows nothing
	return containsPeer(stored, p)
}
