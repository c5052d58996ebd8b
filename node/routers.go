package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/provideraddr"
	"github.com/p2pnode/p2pnode/node/internal/routing/delegated"
)

// DelegatedStats counts the requests to delegated routers and HTTP providers.
type DelegatedStats = delegated.Stats

// openDelegated prepares the HTTP client, if the options ask for routers or HTTP retrieval.
func (n *Node) openDelegated(o Options) error {
	if len(o.Routers) == 0 && !o.HTTPRetrieval {
		return nil
	}
	if n.private {
		return fmt.Errorf("%w: a node with a pre-shared key uses no delegated routers and no HTTP providers", ErrNetwork)
	}
	options := delegated.Options{Rules: provideraddr.Rules{Subnets: o.ProviderSubnets, Refused: o.AddrFilters}, Withholds: n.withholds, Banned: n.scores.Banned, Logger: n.log}
	for _, text := range o.Routers {
		u, err := provideraddr.ParseRouter(text)
		if err != nil {
			return fmt.Errorf("read Options.Routers: %w", err)
		}
		options.Routers = append(options.Routers, u)
	}
	n.delegated = delegated.New(options)
	n.closers = append(n.closers, n.delegated.Close)
	return nil
}

// routers returns the delegated routers, of which there may be none.
func (n *Node) routers() []*delegated.Router {
	if n.delegated == nil {
		return nil
	}
	return n.delegated.Routers()
}

// withholds reports whether a CID must not be named over HTTP. The exchange already keeps the fetches of tickets and
// attachments from there; this also covers a private CID that the owner names.
func (n *Node) withholds(c cid.Cid) bool {
	_, unlisted := n.holders.Unlisted(c)
	return unlisted || n.denylists.Denies(c)
}

// publicRouter searches the DHT and the delegated routers at once.
type publicRouter struct {
	node      *Node
	providers exchange.Finder // in the DHT
	routers   []*delegated.Router
}

func (r publicRouter) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	if len(r.routers) == 0 {
		return r.providers.FindProviders(ctx, c)
	}
	searches := []delegated.Search{func(ctx context.Context) iter.Seq2[peer.AddrInfo, error] { return r.providers.FindProviders(ctx, c) }}
	for _, router := range r.routers {
		searches = append(searches, func(ctx context.Context) iter.Seq2[peer.AddrInfo, error] { return r.providersAt(ctx, router, c) })
	}
	return delegated.Merge(ctx, searches...)
}

// providersAt searches one router. The owner has chosen it to learn CIDs, so its word that a peer knows c counts.
func (r publicRouter) providersAt(ctx context.Context, router *delegated.Router, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		router.FindProviders(ctx, c)(func(p peer.AddrInfo, err error) bool {
			if err == nil {
				r.node.neighbours.Heard(p.ID, c)
			}
			return yield(p, err)
		})
	}
}

func (r publicRouter) FindPeer(ctx context.Context, id peer.ID) iter.Seq2[peer.AddrInfo, error] {
	searches := []delegated.Search{func(ctx context.Context) iter.Seq2[peer.AddrInfo, error] {
		return func(yield func(peer.AddrInfo, error) bool) { yield(r.node.dht.FindPeer(ctx, id)) }
	}}
	for _, router := range r.routers {
		searches = append(searches, func(ctx context.Context) iter.Seq2[peer.AddrInfo, error] { return router.FindPeer(ctx, id) })
	}
	return delegated.Merge(ctx, searches...)
}

// finderFunc is a function as an exchange.Finder.
type finderFunc func(context.Context, cid.Cid) iter.Seq2[peer.AddrInfo, error]

func (f finderFunc) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return f(ctx, c)
}

// providersOf is the search of FindProviders.
func (n *Node) providersOf(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	n.access.SettledStatus(ctx, c) // waits until the labels know whether a pin makes it public
	if !n.public {
		return publicRouter{n, finderFunc(n.holders.Providers), n.routers()}.FindProviders(ctx, c)
	}
	if n.denylists.Denies(c) { // a random key has no providers either, and takes as long
		hash, _ := multihash.Sum([]byte(rand.Text()), multihash.SHA2_256, -1) // SHA-256 is always there
		c = cid.NewCidV1(cid.Raw, hash)
	}
	return func(yield func(peer.AddrInfo, error) bool) {
		_, provided, _ := n.dht.Provided(ctx, c) // in doubt, it is not
		if !provided || yield(peer.AddrInfo{ID: n.id, Addrs: n.host.Addrs()}, nil) {
			n.holders.PublicProviders(ctx, c)(yield)
		}
	}
}

// LocatePeer returns the addresses of a peer, from the DHT or a delegated router, whichever knows some first. The
// public view asks only the DHT.
func (n adapterAPI) LocatePeer(ctx context.Context, id peer.ID) (_ peer.AddrInfo, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err == nil {
		defer call.End(&err)
		err = id.Validate()
	}
	switch {
	case err != nil:
		return peer.AddrInfo{}, fmt.Errorf("locate peer: %w", err)
	case n.dht == nil:
		return peer.AddrInfo{}, fmt.Errorf("locate peer %s: %w", id, ErrOffline)
	case id == n.id:
		return cloneAddrs(peer.AddrInfo{ID: id, Addrs: n.host.Addrs()}), nil
	}
	router := publicRouter{node: n.Node}
	if !n.public {
		router.routers = n.routers()
	}
	for p, err := range router.FindPeer(ctx, id) {
		if err != nil || len(p.Addrs) > 0 {
			return cloneAddrs(p), err
		}
	}
	return peer.AddrInfo{}, fmt.Errorf("locate peer %s: %w", id, errors.Join(ctx.Err(), dht.ErrNotFound))
}
