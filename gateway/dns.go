package gateway

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	// dnsTTL stands in for a record's TTL, which the system's resolver does not report. Few DNS hosts allow less.
	dnsTTL = 30 * time.Second
	// dnsFailureTTL is how long a missing record or a failure is remembered: about one page load.
	dnsFailureTTL = time.Second
	// While the resolver fails, or takes longer than dnsStaleWait, a record is used up to the age dnsStaleMax (RFC 8767).
	dnsStaleWait = time.Second
	dnsStaleMax  = 24 * time.Hour
	// dnsTimeout lets the system's resolver try three servers.
	dnsTimeout = 15 * time.Second
	// dnsLookupsMax is the number of running lookups at which unknown domains are refused.
	dnsLookupsMax = namesCacheMax / 4
)

// errResolver omits the cause, which names the operator's resolver.
var errResolver = errors.New("the DNS resolver has failed: try again")

// dnsCache remembers TXT records. Concurrent requests for a domain share one lookup, which outlasts them.
type dnsCache struct {
	dns Resolver

	mu      sync.Mutex // guards the following fields, and those of the domains
	domains map[string]*domain
	lookups int
}

type domain struct {
	txt     []string
	found   time.Time // when txt was received; zero without a record
	err     error     // of the last lookup
	expires time.Time

	asked   time.Time     // when the last lookup began
	running chan struct{} // closed at its end, and nil after that
}

func (d *domain) hasRecord() bool { return time.Since(d.found) < dnsStaleMax }

// lookup returns the TXT records of a name, and for how long they may be cached.
func (c *dnsCache) lookup(ctx context.Context, name string) ([]string, time.Duration, error) {
	name = strings.ToLower(name)
	c.mu.Lock()
	defer c.mu.Unlock()

	d := c.domains[name]
	if d == nil {
		if c.lookups >= dnsLookupsMax {
			return nil, 0, errResolver
		}
		d = c.add(name)
	}

	if d.running == nil && !time.Now().Before(d.expires) {
		d.asked = time.Now()
		d.running = make(chan struct{})
		c.lookups++
		go c.refresh(context.WithoutCancel(ctx), name, d)
	}

	// Wait for the running lookup. With an expired record to fall back on, wait only until the lookup is dnsStaleWait
	// old.
	if running := d.running; running != nil {
		var stale <-chan time.Time
		if d.hasRecord() {
			stale = time.After(dnsStaleWait - time.Since(d.asked))
		}
		c.mu.Unlock()
		select {
		case <-running:
		case <-stale:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}

	if !d.hasRecord() {
		return nil, 0, cmp.Or(d.err, errResolver)
	}
	return d.txt, max(time.Until(d.expires), 0), nil
}

// add enters a domain. At the limit it replaces one without a record, or else the oldest. mu is held.
func (c *dnsCache) add(name string) *domain {
	if len(c.domains) >= namesCacheMax {
		oldest, found := "", time.Now()
		for other, d := range c.domains {
			if !d.found.After(found) {
				oldest, found = other, d.found
			}
		}
		delete(c.domains, oldest)
	}
	c.domains[name] = new(domain)
	return c.domains[name]
}

func (c *dnsCache) refresh(ctx context.Context, name string, d *domain) {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	txt, err := c.dns.LookupTXT(ctx, name)
	c.mu.Lock()
	defer c.mu.Unlock()
	close(d.running)
	c.lookups--
	switch now := time.Now(); {
	case err == nil:
		*d = domain{txt: txt, found: now, expires: now.Add(dnsTTL)}
	case isTemporary(err):
		*d = domain{txt: d.txt, found: d.found, err: errResolver, expires: now.Add(dnsFailureTTL)}
	default:
		*d = domain{err: err, expires: now.Add(dnsFailureTTL)}
	}
}

// isTemporary reports whether a Resolver's error leaves open whether the record exists.
func isTemporary(err error) bool {
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return !dns.IsNotFound
	}
	return errors.As(err, new(net.Error))
}
