package namesys

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/ipfs/boxo/ipns"
	"github.com/ipfs/boxo/namesys"
	"github.com/ipfs/boxo/path"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/net/idna"

	"github.com/p2pnode/p2pnode/internal/base/uri"
)

const (
	prefix = ipns.NamespacePrefix
	// depthMax is how many names may lead to each other, as in Kubo.
	depthMax = namesys.DefaultDepthLimit
	// nameSizeMax is the longest domain in bytes, with its final dot. A key's name is shorter.
	nameSizeMax = 254
	// cachedMax is how many records are remembered.
	cachedMax = 1024
	// cacheTimeMax is how long one is used without asking again, whatever its TTL.
	cacheTimeMax = time.Minute
)

// IsPath reports whether a reference begins with a name: /ipns/NAME or ipns://NAME.
func IsPath(ref string) bool {
	return strings.HasPrefix(ref, prefix) || uri.Has(ref, "ipns")
}

// Path is a name, and a path below the content that it points to.
type Path struct {
	Name string  // a key's name in base 36, or a domain in lower-case ASCII
	Rest string  // "", or a path that begins with a slash
	id   peer.ID // "" for a domain
}

func (p Path) String() string { return prefix + p.Name + p.Rest }

// ParsePath reads NAME/path, /ipns/NAME/path or ipns://NAME/path.
func ParsePath(ref string) (p Path, err error) {
	text, isURL := uri.Cut(ref, "ipns")
	if isURL {
		text, _, _ = strings.Cut(text, "#")
		text, _, _ = strings.Cut(text, "?")
		if text, err = url.PathUnescape(text); err != nil {
			return Path{}, invalid("%.80q is not a URL: %w", ref, err)
		}
	}

	// The rest of the path is kept as it is, but must stay below the name.
	name, rest, _ := strings.Cut(strings.TrimPrefix(text, prefix), "/")
	depth := 0
	for segment := range strings.SplitSeq(rest, "/") {
		if segment == ".." {
			depth--
		} else if segment != "" && segment != "." {
			depth++
		}
		if depth < 0 {
			return Path{}, invalid("%.80q: \"..\" leads out of the name", ref)
		}
	}
	if rest != "" {
		p.Rest = "/" + rest
	}

	// The name is that of a key, or else a domain.
	if p.id, err = parseName(name); err == nil {
		p.Name = nameOf(p.id)
		return p, nil
	}
	if len(name) <= nameSizeMax && utf8.ValidString(name) { // idna would encode other bytes as U+FFFD
		// Unlike idna.Lookup, this profile allows the underscores that some DNSLink domains have.
		profile := idna.New(idna.MapForLookup(), idna.StrictDomainName(false), idna.VerifyDNSLength(true))
		p.Name, err = profile.ToASCII(strings.TrimSuffix(name, "."))
		p.Name = strings.TrimRight(p.Name, ".") // the mapping also makes dots, as of "。"
	}
	if err != nil || !strings.Contains(p.Name, ".") || strings.Trim(p.Name, "abcdefghijklmnopqrstuvwxyz0123456789-_.") != "" {
		return Path{}, invalid("%.80q is neither an IPNS name (k51…) nor a domain", ref)
	}
	return p, nil
}

// ResolveOptions configure Resolve. node.ResolveOptions describes them.
type ResolveOptions struct {
	Fresh bool
	Once  bool
}

// Resolve follows names until it has a path that begins with none.
func (s *System) Resolve(ctx context.Context, ref string, o ResolveOptions) (string, error) {
	for range depthMax {
		p, err := ParsePath(ref)
		if err == nil && s.o.Refuse != nil {
			err = s.o.Refuse(p.String())
		}
		if err != nil {
			return "", err
		}
		value, err := s.valueOf(ctx, p, o.Fresh)
		if err != nil {
			return "", err
		}
		ref = value
		if p.Rest != "" {
			ref = strings.TrimSuffix(value, "/") + p.Rest
		}
		if o.Once || !IsPath(ref) {
			return ref, nil
		}
	}
	return "", fmt.Errorf("%w: more than %d names lead to each other, probably in a loop", ErrNotFound, depthMax)
}

// valueOf is one step of Resolve. It returns the path that the name in p points at, from its IPNS record or, for a
// domain, from its DNSLink. That path may begin with another name.
func (s *System) valueOf(ctx context.Context, p Path, fresh bool) (string, error) {
	if p.id != "" {
		r, err := s.lookup(ctx, p.id, fresh)
		return r.Value, err
	}
	if s.o.LookupTXT == nil {
		return "", fmt.Errorf("look up the DNSLink of %s: %w", p.Name, s.o.Offline)
	}
	domain, err := path.NewPath(prefix + p.Name)
	if err != nil {
		return "", invalidError{err}
	}
	res, err := namesys.NewDNSResolver(s.o.LookupTXT).Resolve(ctx, domain, namesys.ResolveWithDepth(1))
	switch {
	case err == nil || errors.Is(err, namesys.ErrResolveRecursion):
		return res.Path.String(), nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, namesys.ErrMissingDNSLinkRecord):
		return "", fmt.Errorf("%w: _dnslink.%s has no TXT record of the form dnslink=/ipfs/CID", ErrNotFound, p.Name)
	case errors.Is(err, namesys.ErrMultipleDNSLinkRecords):
		return "", fmt.Errorf("%w: _dnslink.%s has more than one dnslink record", ErrNotFound, p.Name)
	}
	return "", fmt.Errorf("%w: the DNS resolver has failed, try again: %w", ErrNotFound, err)
}

// Lookup returns the latest valid record of a key's name.
func (s *System) Lookup(ctx context.Context, name string, fresh bool) (Record, error) {
	id, err := parseName(name)
	if err == nil && s.o.Refuse != nil {
		err = s.o.Refuse(prefix + nameOf(id))
	}
	if err != nil {
		return Record{}, err
	}
	r, err := s.lookup(ctx, id, fresh)
	r.Data = bytes.Clone(r.Data)
	return r, err
}

// lookup asks the routers if fresh is set, or if the name's TTL has passed. That includes an own name, whose key may
// also be on another machine. It never returns a record that is older than one it remembers.
func (s *System) lookup(ctx context.Context, id peer.ID, fresh bool) (Record, error) {
	best, current, err := s.known(ctx, id)
	var searchErr error
	switch {
	case err != nil, current && !fresh:
		return best, err
	case best.exists() && best.Key != "" && !fresh:
		own := best // the search outlasts this call, and own stands in after its failure
		s.checks.await(ctx, id, func(ctx context.Context) { _ = s.refresh(ctx, id, own) })
	default:
		searchErr = s.refresh(ctx, id, best)
	}
	switch best, _, err = s.known(ctx, id); {
	case ctx.Err() != nil:
		return Record{}, ctx.Err()
	case err != nil || best.exists():
		return best, err
	case searchErr == nil:
		return Record{}, fmt.Errorf("%w: the record of %s has expired", ErrNotFound, nameOf(id))
	case best.Key != "":
		return Record{}, fmt.Errorf("%w: the record of %s has expired, until a daemon renews it: %w", ErrNotFound, nameOf(id), unwrapped(searchErr))
	}
	return Record{}, fmt.Errorf("%w: found no valid record of %s: %w", ErrNotFound, nameOf(id), unwrapped(searchErr))
}

// refresh asks the routers, and caches the later of their record and the known one.
func (s *System) refresh(ctx context.Context, id peer.ID, known Record) error {
	found, err := s.search(ctx, id)
	if known.Key != "" && found.Sequence > known.Sequence {
		s.schedule.hurry(id) // the renewal stores it
	}
	if found.follows(known) {
		known = found
	}
	if known.exists() && ctx.Err() == nil {
		s.cache.put(id, known)
	}
	return err
}

// unwrapped drops the outer words of a router's error, which quote the binary key.
func unwrapped(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

// known returns the latest valid record in the cache and the state, if any, and whether it may be used without a
// search. Key is set for a name that this node has published, even if no record is valid.
func (s *System) known(ctx context.Context, id peer.ID) (best Record, current bool, _ error) {
	best, current = s.cache.get(id)
	e, err := readEntry(ctx, s.o.State, id)
	if err != nil || !e.last.exists() {
		return best, current, err
	}
	about, _, err := s.keyOf(ctx, id)
	if err != nil && !errors.Is(err, ErrNoKey) {
		return Record{}, false, err
	}
	e.last.Pending = e.Pending && err == nil
	if !e.last.expired() && (e.last.Pending || !best.follows(e.last)) {
		best = e.last
	}
	best.Key = about.Label
	return best, current || best.Pending, nil
}

// cache remembers records that routers have returned or were sent.
type cache struct {
	mu      sync.Mutex // guards the following
	records map[peer.ID]cached
}

type cached struct {
	record Record
	until  time.Time
}

// get returns a record that has not expired, if any, and whether its TTL still runs.
func (c *cache) get(id peer.ID) (r Record, current bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.records[id]
	if !ok || e.record.expired() {
		return Record{}, false
	}
	return e.record, now().Before(e.until)
}

func (c *cache) put(id peer.ID, r Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.records == nil {
		c.records = make(map[peer.ID]cached)
	}
	old, known := c.records[id]
	if known && old.record.follows(r) && !old.record.expired() { // from a search that ended earlier
		return
	}
	for other := range c.records { // in random order
		if known || len(c.records) < cachedMax {
			break
		}
		delete(c.records, other)
	}
	r.Key, r.Pending = "", false // only the state knows them
	c.records[id] = cached{r, now().Add(min(r.TTL, cacheTimeMax))}
}
