package exchange

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// A provider record outlives its provider's addresses by a day or two. So a provider that cannot be dialled is looked
// up by its ID. The holders of a ticket are not: a router must not learn of them.

const (
	// relocatePause is the minimum time between two lookups of one provider.
	relocatePause = time.Minute
	// relocationsMax is how many providers are looked up at a time. Further ones wait.
	relocationsMax = 8
	// publicProvidersMax is how many of the latest providers are remembered.
	publicProvidersMax = 4096
)

// PublicRouter answers the searches that reveal nothing private. Its sequences end with the search; an error comes last.
type PublicRouter interface {
	FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error]
	// FindPeer yields a peer each time that addresses of it are found.
	FindPeer(ctx context.Context, id peer.ID) iter.Seq2[peer.AddrInfo, error]
}

// publicProviders are the providers that public searches have found. Only these may be looked up by ID.
type publicProviders struct {
	lookups *semaphore.Weighted

	mu       sync.Mutex
	lookedUp *simplelru.LRU[peer.ID, time.Time] // guarded by mu; zero if never
}

func newPublicProviders() *publicProviders {
	lookedUp, _ := simplelru.NewLRU[peer.ID, time.Time](publicProvidersMax, nil) // it fails only without a size
	return &publicProviders{lookups: semaphore.NewWeighted(relocationsMax), lookedUp: lookedUp}
}

func (l *publicProviders) add(p peer.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, _ := l.lookedUp.Get(p)
	l.lookedUp.Add(p, last)
}

// claim reports whether a provider may be looked up now, and starts its pause if so.
func (l *publicProviders) claim(p peer.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, known := l.lookedUp.Get(p)
	if !known || time.Since(last) < relocatePause {
		return false
	}
	l.lookedUp.Add(p, time.Now())
	return true
}

// relocate looks up a provider whose dial has failed, and reports whether it is connected at a new address.
func (x *Exchange) relocate(ctx context.Context, p peer.ID) bool {
	if x.connected(p) || !x.publicProviders.claim(p) {
		return false
	}

	// The wait for a turn is part of the lookup's time, since the want is owed an answer.
	lookup, cancel := context.WithTimeout(ctx, fetch.UndialableTime)
	defer cancel()
	if x.publicProviders.lookups.Acquire(lookup, 1) != nil {
		return false
	}
	defer x.publicProviders.lookups.Release(1)

	tried := x.host.Peerstore().Addrs(p)
	for info, err := range x.o.Public.FindPeer(lookup, p) {
		fresh := slices.DeleteFunc(slices.Clone(info.Addrs), func(a ma.Multiaddr) bool { return ma.Contains(tried, a) })
		if err != nil {
			continue
		}
		if len(fresh) == 0 && !x.connected(p) { // a DHT lookup ends by dialling the peer
			continue
		}
		tried = append(tried, fresh...)
		x.host.Peerstore().AddAddrs(p, fresh, addrTime)
		if x.connect(ctx, p) == nil && x.negotiate(ctx, p) == nil {
			return true
		}
	}
	return false
}
