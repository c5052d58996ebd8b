// Package dialdns keeps a name that does not resolve from holding up the other addresses of a peer.
//
// libp2p resolves all names of a peer, one after the other, before it dials any address (go-libp2p#1742), and a
// silent DNS server takes ten seconds for each. A Resolver starts these lookups together when the dial begins. Once the
// peer has a usable address, the dial waits for the other names only briefly. Their lookups go on, and serve the next dial.
//
// Invariant: a name that is the only way to a peer gets the whole time of the dial, unless a proxy can resolve it.
package dialdns

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// graceTime is how long a name may delay a usable address: about one uncached lookup.
	graceTime = 250 * time.Millisecond
	// proxyGraceTime is longer, since the answer decides whether a dial goes through the proxy.
	proxyGraceTime = 2 * time.Second
	// lookupTime ends a lookup. It lets the system try a second and a third server.
	lookupTime = 15 * time.Second
	// namesMax is how many names of one peer are looked up ahead, and lookupsMax how many are remembered.
	namesMax   = 8
	lookupsMax = 256
	// recursionMax and addrsMax are libp2p's limits for one name.
	recursionMax = 4
	addrsMax     = 100
)

var errSlow = errors.New("DNS has not answered yet")

// A Resolver implements network.MultiaddrDNSResolver for one host.
type Resolver struct {
	dns     network.MultiaddrDNSResolver
	proxied bool

	mu      sync.Mutex
	lookups map[name]*lookup // nil after Close
}

// A name is the subject of a lookup.
type name struct {
	addr string  // a multiaddr's first component, or a whole /dnsaddr
	peer peer.ID // of a /dnsaddr
}

type lookup struct {
	began  time.Time
	cancel context.CancelFunc
	done   chan struct{}

	// Resolver.mu guards the following.
	dial    *dial          // the latest that needs the name
	waiters int            // dials that have got it from prepared, and not yet from await
	addrs   []ma.Multiaddr // until done, the answer of the previous lookup
	err     error
}

type dial struct {
	usable     chan struct{} // closed once the peer has an address that needs no further lookup
	markUsable func()
}

// New returns a Resolver that asks dns. proxied says that a proxy may be the only exit, so that DNS may never answer.
func New(dns network.MultiaddrDNSResolver, proxied bool) *Resolver {
	return &Resolver{dns: dns, proxied: proxied, lookups: make(map[name]*lookup)}
}

// Prepare starts the lookups for a dial of p.
func (r *Resolver) Prepare(p peer.AddrInfo) {
	d := &dial{usable: make(chan struct{})}
	d.markUsable = sync.OnceFunc(func() { close(d.usable) })
	if r.proxied {
		d.markUsable()
	}
	queries := make(map[name]ma.Multiaddr)
	for _, a := range p.Addrs {
		switch {
		case !hasName(a) || maddr.IsRelayed(a): // a relay's name is resolved in the relay's own dial
			d.markUsable()
		case len(queries) == namesMax:
		case a[0].Code() == ma.P_DNSADDR:
			queries[name{a.String(), p.ID}] = a
		default:
			queries[name{addr: a[:1].String()}] = a[:1]
		}
	}
	for n, query := range queries {
		r.start(n, query, d)
	}
}

func hasName(a ma.Multiaddr) bool {
	if len(a) == 0 {
		return false
	}
	code := a[0].Code()
	return code == ma.P_DNS || code == ma.P_DNS4 || code == ma.P_DNS6 || code == ma.P_DNSADDR
}

// start begins a lookup, unless one of the same name is running.
func (r *Resolver) start(n name, query ma.Multiaddr, d *dial) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lookups == nil {
		return
	}
	previous := r.lookups[n]
	if previous != nil && previous.err == errSlow {
		previous.dial = d
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTime) // it may outlive the dial
	l := &lookup{began: time.Now(), cancel: cancel, done: make(chan struct{}), dial: d, err: errSlow}
	if previous != nil {
		l.addrs = previous.addrs
	} else if len(r.lookups) == lookupsMax && !r.dropOldest() {
		cancel()
		return // the dial looks the name up itself
	}
	r.lookups[n] = l
	go r.run(ctx, l, n.peer, query)
}

// dropOldest forgets the oldest lookup that no dial waits for, and reports whether there was one.
func (r *Resolver) dropOldest() bool {
	var oldest name
	for n, l := range r.lookups {
		isOlder := oldest == (name{}) || l.began.Before(r.lookups[oldest].began)
		if isOlder && l.waiters == 0 {
			oldest = n
		}
	}
	if oldest == (name{}) {
		return false
	}
	r.lookups[oldest].cancel()
	delete(r.lookups, oldest)
	return true
}

func (r *Resolver) run(ctx context.Context, l *lookup, p peer.ID, query ma.Multiaddr) {
	defer close(l.done)
	defer l.cancel()
	var addrs []ma.Multiaddr
	var err error
	if query[0].Code() == ma.P_DNSADDR {
		addrs, err = r.dns.ResolveDNSAddr(ctx, p, query, recursionMax, addrsMax)
	} else {
		addrs, err = r.dns.ResolveDNSComponent(ctx, query, addrsMax)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l.addrs, l.err = addrs, err
	if len(addrs) > 0 {
		l.dial.markUsable()
	}
}

// Close cancels the running lookups.
func (r *Resolver) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.lookups {
		l.cancel()
	}
	r.lookups = nil
}
