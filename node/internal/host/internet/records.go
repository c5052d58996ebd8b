package internet

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// records is the public DHT with a list of the keys that it provides. It is the Finder of the public gossip.
type records struct {
	*dht.DHT
	tickets []cid.Cid // belongs to Side.advertise

	mu   sync.Mutex
	keys map[cid.Cid]struct{}
}

func newRecords(d *dht.DHT) *records { return &records{DHT: d, keys: make(map[cid.Cid]struct{})} }

// Provide implements gossip.Finder.
func (r *records) Provide(ctx context.Context, keys ...cid.Cid) error {
	return r.ProvideNew(ctx, keys...) // the journal is empty at each start
}

// ProvideNew implements gossip.Finder.
func (r *records) ProvideNew(ctx context.Context, keys ...cid.Cid) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range keys {
		r.keys[key] = struct{}{}
	}
	return r.DHT.ProvideNew(ctx, keys...)
}

// Unprovide implements gossip.Finder.
func (r *records) Unprovide(ctx context.Context, keys ...cid.Cid) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range keys {
		delete(r.keys, key)
	}
	return r.DHT.Unprovide(ctx, keys...)
}

// setTickets replaces the keys of file tickets. Their order must not change between calls.
func (r *records) setTickets(ctx context.Context, keys []cid.Cid) error {
	if slices.Equal(keys, r.tickets) {
		return nil
	}
	ended := slices.DeleteFunc(r.tickets, func(key cid.Cid) bool { return slices.Contains(keys, key) })
	r.tickets = keys
	return errors.Join(r.Unprovide(ctx, ended...), r.ProvideNew(ctx, keys...))
}

// renew sends all records again.
func (r *records) renew(ctx context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.DHT.Provide(ctx, slices.Collect(maps.Keys(r.keys))...)
}

// entryPoints lists the relays in a host's addresses, or without any its public IP addresses. It omits ports,
// because those that a NAT assigns keep changing.
func entryPoints(addrs []ma.Multiaddr) []string {
	var relays, ips []string
	for _, a := range addrs {
		if relay := maddr.RelayID(a); relay != "" {
			relays = append(relays, string(relay))
		} else if manet.IsPublicAddr(a) {
			ips = append(ips, a[0].Value())
		}
	}
	if len(relays) == 0 {
		relays = ips
	}
	slices.Sort(relays)
	return slices.Compact(relays)
}
