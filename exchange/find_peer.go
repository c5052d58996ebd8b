package exchange

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/exchange/swap"
)

// A provider record outlives its provider's addresses by a day or two. So a provider that cannot be dialled is looked
// up by its ID. The holders of a ticket are not: a router must not learn of them.

const (
	// relocatePause is the minimum time between two lookups of one provider.
	relocatePause = time.Minute
	// relocationsMax is how many providers are looked up at a time, and publicProvidersMax how many are remembered.
	relocationsMax     = 8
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
	mu       sync.Mutex            // guards the following fields
	lookedUp map[peer.ID]time.Time // zero if never
	running  int
}

func (l *publicProviders) add(p peer.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.lookedUp[p]; known {
		return
	}
	if l.lookedUp == nil || len(l.lookedUp) == publicProvidersMax {
		l.lookedUp = make(map[peer.ID]time.Time)
	}
	l.lookedUp[p] = time.Time{}
}

// begin reports whether a provider may be looked up now. If so, end must follow.
func (l *publicProviders) begin(p peer.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, known := l.lookedUp[p]
	if !known || time.Since(last) < relocatePause || l.running == relocationsMax {
		return false
	}
	l.lookedUp[p] = time.Now()
	l.running++
	return true
}

func (l *publicProviders) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running--
}

// relocate looks up a provider whose dial has failed, and reports whether it is connected at a new address.
func (x *Exchange) relocate(ctx context.Context, p peer.ID) bool {
	if x.connected(p) || !x.publicProviders.begin(p) {
		return false
	}
	defer x.publicProviders.end()
	tried := x.host.Peerstore().Addrs(p)
	lookup, cancel := context.WithTimeout(ctx, swap.UndialableTime)
	defer cancel()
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
