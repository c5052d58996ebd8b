package dht

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// FindProviders yields each provider of c once, as soon as it is found, and never this node.
// Breaking out of the loop cancels the lookup.
//
// Provider records outlive their addresses. Missing addresses are looked up, and a provider is
// yielded without any only if none is found. An error comes last: [ErrNoPeers] or the
// context's.
func (d *DHT) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return d.search(ctx, c, (*DHT).plainProviders)
}

// A providerLookup passes on the providers of a CID in one DHT, one at a time and with repetitions.
type providerLookup func(d *DHT, ctx context.Context, k *core, c cid.Cid, found func(peer.AddrInfo))

func (d *DHT) plainProviders(ctx context.Context, k *core, c cid.Cid, found func(peer.AddrInfo)) {
	d.providers(ctx, k, c.Hash(), found)
}

// search yields each provider that a lookup finds in any DHT once.
func (d *DHT) search(ctx context.Context, c cid.Cid, providers providerLookup) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		lookup, cancel := context.WithCancel(ctx)
		found := make(chan peer.AddrInfo)
		var err error
		go func() {
			defer close(found)
			err = d.findProvidersInAll(lookup, c, providers, found)
		}()
		defer func() {
			cancel()
			for range found { // until the lookup has ended
			}
		}()

		seen := make(map[peer.ID]bool) // a provider may be in both DHTs
		for p := range found {
			if !seen[p.ID] && !yield(p, nil) {
				return
			}
			seen[p.ID] = true
		}

		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			yield(peer.AddrInfo{}, fmt.Errorf("find providers of %s: %w", c, err))
		}
	}
}

// findProvidersInAll searches the public and the LAN DHT at once. It fails if all searches do.
func (d *DHT) findProvidersInAll(ctx context.Context, c cid.Cid, providers providerLookup, found chan<- peer.AddrInfo) error {
	searched := d.searched(ctx)
	errs := make([]error, len(searched))
	var searches sync.WaitGroup
	for i, d := range searched {
		searches.Go(func() { errs[i] = d.findProviders(ctx, c, providers, found) })
	}
	searches.Wait()
	if slices.Contains(errs, nil) {
		return nil
	}
	return errs[0]
}

// findProviders sends providers to found until the lookup and the lookups for
// missing addresses are over.
func (d *DHT) findProviders(ctx context.Context, c cid.Cid, providers providerLookup, found chan<- peer.AddrInfo) error {
	if !c.Defined() {
		return errors.New("undefined CID")
	}
	return d.admit(ctx, func(ctx context.Context, k *core) error {
		alone := k.RoutingTable().Size() == 0
		feed := d.newProviderFeed(k, found)
		providers(d, ctx, k, c, func(p peer.AddrInfo) {
			if p.ID != d.host.ID() {
				alone = false
				feed.add(ctx, p)
			}
		})
		feed.finish(ctx)
		if alone {
			return d.noPeers()
		}
		return nil
	})
}

// providers passes on the providers known to the peers nearest to a hash, with repetitions. If the region is crowded,
// it also asks further peers.
func (d *DHT) providers(ctx context.Context, c *core, hash multihash.Multihash, found func(peer.AddrInfo)) {
	w := d.newSearch(c, pb.NewMessage(pb.Message_GET_PROVIDERS, hash, 0))
	searching, endSearch := context.WithCancel(ctx)
	defer endSearch()
	w.early = d.headStart(searching, c, w.request, found)
	if ctx.Err() != nil {
		return
	}

	answers := make(chan *pb.Message, searchRequestsMax+regionMax) // so that a slow caller stalls no walk
	heard := &lookupProgress{key: keyspace.Of(hash)}
	w.onAnswer = func(_ peer.ID, answer *pb.Message) {
		heard.add(answer)
		answers <- answer
	}

	// The walk, the search of the region and the head start all send to answers, which is closed once they have ended.
	var senders sync.WaitGroup
	senders.Go(func() {
		defer endSearch()
		w.run(ctx)
	})
	senders.Go(func() { d.askRegionInTime(ctx, c, w.request, heard, searching.Done(), answers) })
	if w.early != nil {
		senders.Go(func() { answers <- w.early.await(searching) })
	}
	go func() {
		senders.Wait()
		close(answers)
	}()

	for answer := range answers {
		for _, p := range providersIn(answer) {
			found(p)
		}
	}
}
