package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/boxo/namesys"
	"github.com/ipfs/boxo/path"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Denylist names the content that a gateway refuses with status 410. *node.Node implements it.
type Denylist interface {
	// CheckPath returns an error if a path is denied. A path without segments stands for a block.
	CheckPath(unixfs.Path) error
	// CheckName returns an error if an IPNS name or a DNSLink domain is denied, or the path below it.
	CheckName(name, path string) error
}

// allowAll is the Denylist of a gateway that was given none.
type allowAll struct{}

func (allowAll) CheckPath(unixfs.Path) error    { return nil }
func (allowAll) CheckName(string, string) error { return nil }

// A refusal is content that the operator does not serve. Like fetchError it does not unwrap.
type refusal struct {
	status int
	cause  error
}

func (r *refusal) Error() string { return r.cause.Error() }

// notHosted is the answer of a gateway that does not fetch. It is the same for a missing block and for one that
// Options.Serves rejects, so it reveals nothing about the cache.
func notHosted(c cid.Cid) error {
	return &refusal{http.StatusNotFound, fmt.Errorf("get block %s: this gateway serves only its own content", c)}
}

// screen applies the operator's policy to the local getter. It also serves inline blocks and the empty directory.
type screen struct {
	local  block.Getter
	lists  Denylist
	serves func(context.Context, cid.Cid) (bool, error) // nil: all blocks
	lender unixfs.Lender                                // nil: none
}

func (s *screen) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if err := s.checkBlock(ctx, c); err != nil {
		return block.Block{}, err
	}
	if b, ok := unixfs.EmptyDir(c); ok {
		return b, nil
	}
	b, inline := block.Inline(c)
	if s.serves != nil && (!inline || b.Size() > 0) { // clients probe a gateway with the empty inline block
		if ok, err := s.serves(ctx, c); err != nil || !ok {
			return block.Block{}, cmp.Or(err, error(&block.NotFoundError{Cid: c}))
		}
	}
	if inline {
		return b, nil
	}
	return s.local.Get(ctx, c)
}

// lendLeaf is a unixfs.Lender for the leaves that Get would return, and counts them against the request's limits. It
// leaves every refusal to Get, which explains it.
func (s *screen) lendLeaf(ctx context.Context, c cid.Cid) (data []byte, release func(), ok bool) {
	if s.lender == nil || s.lists.CheckPath(unixfs.Path{Root: c}) != nil {
		return nil, nil, false
	}
	if s.serves != nil {
		if served, err := s.serves(ctx, c); err != nil || !served {
			return nil, nil, false
		}
	}
	data, release, ok = s.lender(ctx, c)
	if !ok {
		return nil, nil, false
	}

	_, isLeaf := codec.LeafData(c, data)
	if !isLeaf || fetchOf(ctx).spendLeaf(c, len(data)) != nil {
		release()
		return nil, nil, false
	}
	return data, release, true
}

// checkBlock returns the denial of a block, and records it as the reason why the request fails.
func (s *screen) checkBlock(ctx context.Context, c cid.Cid) error {
	return deny(ctx, s.lists.CheckPath(unixfs.Path{Root: c}))
}

// checkPath is checkBlock for a path.
func (s *screen) checkPath(ctx context.Context, p unixfs.Path) error {
	return deny(ctx, s.denial(ctx, p))
}

// denial checks a path, also as it is spelled under each name that the request has resolved.
func (s *screen) denial(ctx context.Context, p unixfs.Path) error {
	err := s.lists.CheckPath(p)
	for _, a := range fetchOf(ctx).names() {
		if n := len(a.to.Segments); err == nil && a.to.Root == p.Root && n <= len(p.Segments) && slices.Equal(a.to.Segments, p.Segments[:n]) {
			err = s.lists.CheckName(a.name, strings.Join(p.Segments[n:], "/"))
		}
	}
	return err
}

// hides reports whether a listing leaves out an entry of dir.
func (s *screen) hides(ctx context.Context, dir unixfs.Path, l unixfs.Link) bool {
	return s.lists.CheckPath(unixfs.Path{Root: l.Cid}) != nil || s.denial(ctx, below(dir, l.Name)) != nil
}

// checkRequest refuses a denied /ipfs/ path before any shortcut, such as a 304, can answer for it.
func (s *screen) checkRequest(r *http.Request, from origin) error {
	whole := from.prefix + r.URL.Path
	if (!from.shared && from.prefix == "") || !strings.HasPrefix(whole, "/ipfs/") {
		return nil
	}
	p, err := unixfs.ParsePath(whole)
	if err != nil {
		return nil // boxo explains it, or asks the backend
	}
	return cmp.Or(s.lists.CheckPath(unixfs.Path{Root: p.Root}), s.lists.CheckPath(p))
}

// deny turns a denylist's error, if there is one, into the request's failure.
func deny(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	return fetchOf(ctx).refuse(&refusal{http.StatusGone, err})
}

func pathOf(p path.ImmutablePath) unixfs.Path {
	return unixfs.Path{Root: p.RootCid(), Segments: p.Segments()[2:]}
}

func below(dir unixfs.Path, name string) unixfs.Path {
	return unixfs.Path{Root: dir.Root, Segments: slices.Concat(dir.Segments, []string{name})}
}

// An alias is a name that a request has resolved, and the path that it stands for.
type alias struct {
	name string
	to   unixfs.Path
}

// resolveName follows names one at a time, since each may be denied. The result's TTL is the shortest known one.
func (b *backend) resolveName(ctx context.Context, p path.Path) (_ path.ImmutablePath, ttl time.Duration, modified time.Time, _ error) {
	var hops [][]string // name and rest
	for p.Mutable() {
		hop := p.Segments()[1:]
		if err := deny(ctx, b.screen.lists.CheckName(hop[0], strings.Join(hop[1:], "/"))); err != nil {
			return path.ImmutablePath{}, 0, modified, err
		}
		next, err := b.names.Resolve(ctx, p, namesys.ResolveWithDepth(1))
		hops = append(hops, hop)
		if err != nil && (!errors.Is(err, namesys.ErrResolveRecursion) || len(hops) == namesys.DefaultDepthLimit) {
			return path.ImmutablePath{}, 0, modified, err
		}
		p, modified = next.Path, next.LastMod
		if next.TTL > 0 {
			ttl = min(cmp.Or(ttl, next.TTL), next.TTL)
		}
	}

	end, err := path.NewImmutablePath(p)
	if err != nil {
		return end, 0, modified, err
	}

	// Record the path that each name stands for, which is the result without the segments that followed the name.
	// Denials under a name then also apply to the entries of a listing or an archive.
	to := pathOf(end)
	for _, hop := range hops {
		fetchOf(ctx).addName(alias{hop[0], unixfs.Path{Root: to.Root, Segments: to.Segments[:max(0, len(to.Segments)-len(hop[1:]))]}})
	}
	return end, ttl, modified, cmp.Or(b.screen.checkBlock(ctx, to.Root), b.screen.checkPath(ctx, to))
}

// refuse records err as the reason why the request fails, unless it has one, and returns it. f may be nil.
func (f *fetch) refuse(err error) error {
	if f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.failed = cmp.Or(f.failed, err)
	}
	return err
}

func (f *fetch) addName(a alias) {
	if f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.aliases = append(f.aliases, a)
	}
}

func (f *fetch) names() []alias {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.aliases
}
