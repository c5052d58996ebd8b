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
	// namesCacheTTLMax is how long one is, whatever its record says.
	namesCacheTTLMax = time.Minute
)

// newNames makes the system that resolves IPNS names and DNSLink.
func newNames(values records, dns Resolver) (namesys.NameSystem, error) {
	if dns == nil {
		dns = net.DefaultResolver
	}
	cached, err := namesys.NewNameSystem(values,
		namesys.WithCache(namesCacheMax),
		namesys.WithMaxCacheTTL(namesCacheTTLMax),
		namesys.WithDNSResolverWithTTL(func(ctx context.Context, name string) ([]string, time.Duration, error) {
			txt, err := dns.LookupTXT(ctx, name)
			return txt, 0, err // the system's resolver does not tell the TTL
		}))
	if _, caches := values.names.(CachingNames); err != nil || !caches {
		return cached, err
	}
	keys, err := namesys.NewNameSystem(values, namesys.WithMaxCacheTTL(namesCacheTTLMax))
	return splitNames{cached, keys}, err
}

// CachingNames is Names with a cache of its own, which knows when its node publishes. The gateway then caches no
// record, so a publication shows at once. *node.Node implements it.
type CachingNames interface {
	Names
	// GetCachedValue is GetValue, but may answer from the cache.
	GetCachedValue(ctx context.Context, key string) ([]byte, error)
}

// splitNames caches domains, but not the names of keys.
type splitNames struct {
	namesys.NameSystem
	keys namesys.Resolver
}

func (s splitNames) Resolve(ctx context.Context, p path.Path, o ...namesys.ResolveOption) (namesys.Result, error) {
	if _, err := ipns.NameFromString(p.Segments()[1]); err == nil {
		return s.keys.Resolve(ctx, p, o...)
	}
	return s.NameSystem.Resolve(ctx, p, o...)
}

// records is Names as libp2p's value store. It lets only records through that
// are signed by the name they are for.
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
	if caching, ok := r.names.(CachingNames); ok {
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
