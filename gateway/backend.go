package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/ipfs/boxo/blockservice"
	"github.com/ipfs/boxo/blockstore"
	"github.com/ipfs/boxo/files"
	"github.com/ipfs/boxo/gateway"
	ft "github.com/ipfs/boxo/ipld/unixfs"
	"github.com/ipfs/boxo/namesys"
	"github.com/ipfs/boxo/path"
	"github.com/ipfs/boxo/path/resolver"
	"github.com/ipfs/boxo/verifcid"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"
	"github.com/ipld/go-ipld-prime/datamodel"
	"github.com/ipld/go-ipld-prime/schema"
	mh "github.com/multiformats/go-multihash/core"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
)

// backend extends boxo's backend with a reader of files and directories that uses little memory, and with errors that
// carry the right HTTP status.
type backend struct {
	*gateway.BlocksBackend
	reader  *reader
	cache   *gateway.BlocksBackend // reads only local blocks
	service blockservice.BlockService
	source  func(ctx context.Context) block.Getter // nil if the gateway does not fetch
	screen  *screen
	names   namesys.NameSystem
	types   *lru.Cache[cid.Cid, string]
	buffers recycle.Pool // of responses
	// over returns a backend that reads only from the given store.
	over func(blockstore.Blockstore) (*gateway.BlocksBackend, error)
}

var _ gateway.IPFSBackend = (*backend)(nil)

func newBackend(source func(ctx context.Context) block.Getter, local *screen, o Options) (*backend, error) {
	values := records{names: o.Names}
	names, err := newNames(values, o.DNS)
	if err != nil {
		return nil, err
	}

	options := []gateway.BackendOption{
		gateway.WithNameSystem(names),
		gateway.WithValueStore(values),
		gateway.WithMaxTraversalDepth(traversalDepthMax),
	}

	s := store{local: local}
	// Package block accepts these hash functions in addition to boxo's.
	hashes := blockservice.WithAllowlist(verifcid.NewOverridingAllowlist(verifcid.DefaultAllowlist, map[uint64]bool{
		mh.SHA2_224: true, mh.SHA2_384: true, mh.SHA2_512_224: true, mh.SHA2_512_256: true, mh.SHAKE_128: true,
	}))
	service := blockservice.New(s, network{source: source, screen: local}, hashes)

	online, err := gateway.NewBlocksBackend(service, options...)
	if err != nil {
		return nil, err
	}

	over := func(s blockstore.Blockstore) (*gateway.BlocksBackend, error) {
		return gateway.NewBlocksBackend(blockservice.New(s, nil, hashes), options...)
	}
	cache, err := over(s)
	if err != nil {
		return nil, err
	}
	types, err := lru.New[cid.Cid, string](typesMax)
	if err != nil {
		return nil, err
	}
	return &backend{
		BlocksBackend: online, reader: newReader(service, local), cache: cache, source: source,
		service: service,
		screen:  local, names: names, types: types, over: over,
	}, nil
}

// IsCached answers only-if-cached. The target of a mutable path is unknown without the network, so such a path never
// counts as cached.
func (b *backend) IsCached(ctx context.Context, p path.Path) bool {
	fixed, err := path.NewImmutablePath(p)
	return err == nil && b.screen.denial(ctx, pathOf(fixed)) == nil && b.cache.IsCached(ctx, p)
}

// Get returns the file, directory or symlink at p, and leaves other data to boxo. It resolves the path before it reads
// the target, so that only the target counts against the limit of a listing.
func (b *backend) Get(ctx context.Context, p path.ImmutablePath, ranges ...gateway.ByteRange) (gateway.ContentPathMetadata, *gateway.GetResponse, error) {
	md, n, err := b.find(ctx, p, true)
	if err == nil && n == nil {
		md, r, err := b.BlocksBackend.Get(ctx, p, ranges...)
		return md, r, blame(err)
	}
	if err != nil {
		return md, nil, blame(err)
	}

	md.ModTime = httpTime(n.ModTime())
	size, err := n.Size()
	switch n := n.(type) {
	case files.Directory:
		// boxo gets an empty listing, only to make the headers. response discards its page, and handler.list writes
		// ours.
		if f := fetchOf(ctx); f != nil {
			f.list(ctx, md.LastSegment.RootCid(), pathOf(p))
		}
		none := make(chan ft.LinkResult)
		close(none)
		return md, gateway.NewGetResponseFromDirectoryListing(0, none, nil), nil
	case *files.Symlink:
		return md, gateway.NewGetResponseFromSymlink(n, size), blame(err)
	case *download:
		if err == nil && size <= rulesSizeMax && readsRules(ctx, p) {
			rules, err := decodeRules(n)
			return md, rules, blame(err)
		}

		if err == nil && len(ranges) > 0 {
			root := n.root // narrow drops it
			err = n.narrow(ranges[0])
			if err == nil && ranges[0].From != 0 && ranges[0].From < size {
				md.ContentType = b.typeOfRange(ctx, root)
			}
		}
		if err != nil {
			return md, nil, blame(errors.Join(err, n.Close()))
		}
		return md, gateway.NewGetResponseFromReader(fileBody{n, fetchOf(ctx).out}, size), nil
	}
	return md, nil, blame(fmt.Errorf("read %s: unsupported node type %T", p, n))
}

// httpTime fits t into an HTTP date, whose year has four digits. The zero time means none.
func httpTime(t time.Time) time.Time {
	last := time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
	return time.Unix(min(max(t.Unix(), time.Time{}.Unix()), last.Unix()), 0)
}

// find returns the UnixFS node at p, or nil for other data, which is left to boxo. If read is true, the caller will
// read or list the whole node, so find holds its DAG and limits the listing.
func (b *backend) find(ctx context.Context, p path.ImmutablePath, read bool) (gateway.ContentPathMetadata, files.Node, error) {
	md, err := b.resolve(ctx, p)
	if err != nil {
		return md, nil, err
	}

	c := md.LastSegment.RootCid()
	if f := fetchOf(ctx); f != nil && read {
		f.limitListing()
		f.hold(c)
	}

	otherCodec := c.Type() != cid.DagProtobuf && c.Type() != cid.Raw
	if len(md.LastSegmentRemainder) > 0 || otherCodec {
		return md, nil, nil
	}
	n, err := b.reader.node(ctx, c, pathOf(p))
	return md, n, err
}

func (b *backend) GetAll(ctx context.Context, p path.ImmutablePath) (gateway.ContentPathMetadata, files.Node, error) {
	md, err := b.resolve(ctx, p)
	if err != nil {
		return md, nil, blame(err)
	}
	f := fetchOf(ctx)
	f.limitStream(false)
	if len(md.LastSegmentRemainder) > 0 {
		return md, nil, blame(fmt.Errorf("archive %s: neither a file nor a directory", p))
	}
	f.hold(md.LastSegment.RootCid())
	n, err := b.reader.node(ctx, md.LastSegment.RootCid(), pathOf(p))
	if err == nil && f.head { // boxo would archive all of it
		return md, files.NewBytesFile(nil), n.Close()
	}
	return md, n, blame(err)
}

func (b *backend) GetBlock(ctx context.Context, p path.ImmutablePath) (gateway.ContentPathMetadata, files.File, error) {
	if err := b.screen.checkPath(ctx, pathOf(p)); err != nil {
		return gateway.ContentPathMetadata{}, nil, blame(err)
	}
	md, f, err := b.BlocksBackend.GetBlock(ctx, p)
	return md, f, blame(err)
}

// Head reads only as much of a file as boxo needs to detect its type.
func (b *backend) Head(ctx context.Context, p path.ImmutablePath) (gateway.ContentPathMetadata, *gateway.HeadResponse, error) {
	md, n, err := b.find(ctx, p, false)
	if d, ok := n.(*download); ok && err == nil {
		d.look()
		md.ModTime = httpTime(d.ModTime())
		return md, gateway.NewHeadResponseForFile(d, d.size), nil
	}
	if err != nil {
		return md, nil, blame(err)
	}
	md, r, err := b.BlocksBackend.Head(ctx, p)
	return md, r, blame(err)
}

func (b *backend) ResolvePath(ctx context.Context, p path.ImmutablePath) (gateway.ContentPathMetadata, error) {
	md, err := b.resolve(ctx, p)
	return md, blame(err)
}

// resolve follows a path, first through local blocks and then through boxo. It fails if the path or its target is
// denied.
func (b *backend) resolve(ctx context.Context, p path.ImmutablePath) (md gateway.ContentPathMetadata, err error) {
	if err := b.screen.checkPath(ctx, pathOf(p)); err != nil {
		return md, err
	}
	if roots, ok := followStored(ctx, b.screen, pathOf(p)); ok {
		last := len(roots) - 1
		md.PathSegmentRoots, md.LastSegment = roots[:last], path.FromCid(roots[last])
	} else if md, err = b.BlocksBackend.ResolvePath(ctx, p); err != nil {
		if f := fetchOf(ctx); f != nil {
			f.missed.Store(true)
		}
		return md, err
	}
	return md, b.screen.checkBlock(ctx, md.LastSegment.RootCid())
}

func (b *backend) ResolveMutable(ctx context.Context, p path.Path) (path.ImmutablePath, time.Duration, time.Time, error) {
	ip, ttl, modified, err := b.resolveName(ctx, p)
	return ip, ttl, modified, blameName(ctx, err)
}

func (b *backend) GetIPNSRecord(ctx context.Context, c cid.Cid) ([]byte, error) {
	if err := deny(ctx, b.screen.lists.CheckName(c.String(), "")); err != nil {
		return nil, blame(err)
	}
	record, err := b.BlocksBackend.GetIPNSRecord(ctx, c)
	return record, blameName(ctx, err)
}

// blame gives status 502 to errors that boxo would answer with 500, since the content is at fault and not this server.
// For an unavailable block, response.reason later changes the status to 504.
func blame(err error) error {
	var status *gateway.ErrorStatusCode
	switch {
	case err == nil || errors.As(err, &status) || missing(err) || errors.Is(err, context.DeadlineExceeded):
		return err
	}
	return gateway.NewErrorStatusCode(err, http.StatusBadGateway)
}

// blameName is blame for names, which do not come through the block store.
func blameName(ctx context.Context, err error) error {
	if errors.Is(err, errResolver) {
		err = fetchOf(ctx).refuse(&refusal{http.StatusServiceUnavailable, err})
	}
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		err = fmt.Errorf("resolve name: %w", errStalled)
		return gateway.NewErrorStatusCode(err, http.StatusGatewayTimeout)
	}
	return blame(err)
}

// missing reports whether err means a wrong path rather than bad content. boxo answers those with 404, or looks for
// _redirects.
func missing(err error) bool {
	var kind datamodel.ErrWrongKind
	var exists datamodel.ErrNotExists
	return errors.Is(err, &resolver.ErrNoLink{}) || errors.Is(err, schema.ErrNoSuchField{}) ||
		ipld.IsNotFound(err) || errors.As(err, &kind) || errors.As(err, &exists) ||
		errors.Is(err, &cid.ErrInvalidCid{})
}
