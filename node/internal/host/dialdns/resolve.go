package dialdns

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// ResolveDNSAddr implements network.MultiaddrDNSResolver.
func (r *Resolver) ResolveDNSAddr(ctx context.Context, p peer.ID, a ma.Multiaddr, recursionLimit, limit int) ([]ma.Multiaddr, error) {
	l := r.prepared(name{a.String(), p})
	if l == nil {
		return r.dns.ResolveDNSAddr(ctx, p, a, recursionLimit, limit)
	}
	return r.await(ctx, l, limit)
}

// ResolveDNSComponent implements network.MultiaddrDNSResolver.
func (r *Resolver) ResolveDNSComponent(ctx context.Context, a ma.Multiaddr, limit int) ([]ma.Multiaddr, error) {
	l := r.prepared(name{addr: a[:1].String()})
	if l == nil { // as for a name in the answer to a /dnsaddr
		return r.dns.ResolveDNSComponent(ctx, a, limit)
	}
	addrs, err := r.await(ctx, l, limit)
	for i, ip := range addrs {
		addrs[i] = slices.Concat(ip, a[1:])
	}
	return addrs, err
}

// prepared returns the recent lookup of a name, or nil. The caller must await it.
func (r *Resolver) prepared(n name) *lookup {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.lookups[n]
	if l == nil || time.Since(l.began) > 2*lookupTime { // a dial may join a lookup at its very end
		return nil
	}
	l.waiters++
	return l
}

// await returns the answer of a lookup, or the previous one if the dial should not wait any longer.
func (r *Resolver) await(ctx context.Context, l *lookup, limit int) ([]ma.Multiaddr, error) {
	r.mu.Lock()
	usable := l.dial.usable
	r.mu.Unlock()
	select {
	case <-usable:
	case <-l.done:
	case <-ctx.Done():
	}
	grace := graceTime
	if r.proxied {
		grace = proxyGraceTime
	}
	select {
	case <-time.After(grace - time.Since(l.began)):
	case <-l.done:
	case <-ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l.waiters--
	if len(l.addrs) == 0 {
		return nil, l.err
	}
	return slices.Clone(l.addrs[:min(len(l.addrs), limit)]), nil
}
