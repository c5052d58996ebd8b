package proxyws

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
)

const (
	// lookupTime is how long a name may take. It leaves most of a dial's six seconds to the proxy.
	lookupTime = 2 * time.Second
	// silentTime is how long DNS is not asked after a lookup has timed out.
	silentTime = 30 * time.Second
	// resolvedMax is how many addresses of a name are looked at.
	resolvedMax = 16
)

var errSilent = errors.New("DNS does not answer")

// resolver gives up early on DNS that a firewall drops. libp2p resolves all names of a peer, one after
// the other, before it dials any address: ten seconds each would starve the address that needs no DNS.
type resolver struct {
	network.MultiaddrDNSResolver

	mu          sync.Mutex
	silentUntil time.Time
}

// ResolveDNSComponent implements network.MultiaddrDNSResolver.
func (r *resolver) ResolveDNSComponent(ctx context.Context, a ma.Multiaddr, limit int) ([]ma.Multiaddr, error) {
	r.mu.Lock()
	silent := time.Now().Before(r.silentUntil)
	r.mu.Unlock()
	if silent {
		return nil, errSilent
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	addrs, err := r.MultiaddrDNSResolver.ResolveDNSComponent(ctx, a, limit)
	if err != nil && time.Since(began) >= lookupTime {
		r.mu.Lock()
		r.silentUntil = time.Now().Add(silentTime)
		r.mu.Unlock()
	}
	return addrs, err
}
