package gateway

import (
	"context"
	"net"
	"time"

	"github.com/ipfs/boxo/ipns"
	"github.com/ipfs/boxo/namesys"
	"github.com/ipfs/boxo/path"
	"github.com/libp2p/go-libp2p/core/routing"
)

const (
	// namesCacheMax is the number of resolved names that are remembered.
	namesCacheMax = 1024
	// namesCacheTTLMax is the longest time that a name is remembered, whatever its record's TTL.
	namesCacheTTLMax = time.Minute
)

// newNames makes the system that resolves IPNS names and DNSLink.
func newNames(values records, dns Resolver) (namesys.NameSystem, error) {
	if dns == nil {
		dns = net.DefaultResolver
	}
	links := &dnsCache{dns: dns, domains: make(map[string]*domain)}
	options := []namesys.Option{namesys.WithMaxCacheTTL(namesCacheTTLMax), namesys.WithDNSResolverWithTTL(links.lookup)}
	if _, caches := values.names.(cachingNames); !caches {
		options = append(options, namesys.WithCache(namesCacheMax))
	}
	names, err := namesys.NewNameSystem(values, options...)
	return explicitTTL{names}, err
}

// cachingNames is Names with a cache of its own, which knows when its node publishes. The gateway then caches no
// record, so a publication shows at once. *node.Node implements it.
type cachingNames interface {
	Names
	// GetCachedValue is GetValue, but may answer from the cache.
	GetCachedValue(ctx context.Context, key string) ([]byte, error)
}

// explicitTTL turns a TTL of 0 into max-age=0. boxo takes it for unknown and sends no Cache-Control, and browsers then
// keep a file for a tenth of its age.
type explicitTTL struct{ namesys.NameSystem }

func (s explicitTTL) Resolve(ctx context.Context, p path.Path, o ...namesys.ResolveOption) (namesys.Result, error) {
	r, err := s.NameSystem.Resolve(ctx, p, o...)
	r.TTL = max(r.TTL, time.Nanosecond)
	return r, err
}

// records adapts Names to libp2p's value store. It returns only records that are signed by their name's key.
type records struct{ names Names }

func (r records) GetValue(ctx context.Context, key string, _ ...routing.Option) ([]byte, error) {
	name, err := ipns.NameFromRoutingKey([]byte(key))
	if err != nil {
		return nil, err
	}
	if r.names == nil {
		return nil, routing.ErrNotFound
	}
	get := r.names.GetValue
	if caching, ok := r.names.(cachingNames); ok {
		get = caching.GetCachedValue
	}
	value, err := get(ctx, key)
	if err != nil {
		return nil, err
	}
	record, err := ipns.UnmarshalRecord(value)
	if err != nil {
		return nil, err
	}
	if err := ipns.ValidateWithName(record, name); err != nil {
		return nil, err
	}
	return value, nil
}

func (r records) SearchValue(ctx context.Context, key string, _ ...routing.Option) (<-chan []byte, error) {
	value, err := r.GetValue(ctx, key)
	if err != nil {
		return nil, err
	}
	out := make(chan []byte, 1)
	out <- value
	close(out)
	return out, nil
}

func (r records) PutValue(context.Context, string, []byte, ...routing.Option) error {
	return routing.ErrNotSupported
}
