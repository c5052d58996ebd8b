package gateway

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/ipfs/boxo/blockservice"
	"github.com/ipfs/boxo/gateway"
	"github.com/ipfs/boxo/path"
	blocks "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// carPrefetchMax is how many of the blocks that come next in a CAR are requested ahead.
const carPrefetchMax = 32

// GetCAR returns the CAR for a path. It gets the path's target first, while the status can still report that as
// unavailable. carWriter writes most CARs. boxo writes only two kinds: the entity scope of a dag-pb target, and the
// proof that a path does not exist.
func (b *backend) GetCAR(ctx context.Context, p path.ImmutablePath, params gateway.CarParams) (gateway.ContentPathMetadata, io.ReadCloser, error) {
	f := fetchOf(ctx)
	if err := b.screen.checkPath(ctx, pathOf(p)); err != nil {
		return gateway.ContentPathMetadata{}, nil, blame(err)
	}

	// If boxo fails although no block was unavailable or refused, it may be unable to decode one. Our own resolver then
	// gets a try, unless boxo would have to write the CAR.
	md, _, err := b.BlocksBackend.GetBlock(ctx, p)
	follow := b.followByBoxo
	if err != nil && f.failure() == nil {
		if end, ok := b.followByLinks(ctx, p); ok && (params.Scope != gateway.DagScopeEntity || end.Type() != cid.DagProtobuf) {
			md = gateway.ContentPathMetadata{LastSegment: path.FromCid(end)}
			follow = writePath
			err = nil
		}
	}
	if err != nil && !missing(err) {
		return gateway.ContentPathMetadata{}, nil, blame(err)
	}

	root := md.LastSegment.RootCid()
	if err == nil {
		if f.head {
			return md, http.NoBody, nil
		}
		f.hold(root)
	}
	f.limitStream(true)

	// The two kinds that boxo writes. An error that remains here means a missing path.
	if err != nil || (params.Scope == gateway.DagScopeEntity && root.Type() == cid.DagProtobuf) {
		md, r, err := b.BlocksBackend.GetCAR(ctx, p, params)
		if err != nil {
			return md, nil, blame(err)
		}
		return md, carBody{r, &b.buffers}, nil
	}

	// The CAR has the blocks along the path, and then the DAG at its end. An error reaches the reader through the pipe.
	r, out := io.Pipe()
	w := &carWriter{store: store{local: nothing{}}, source: blockservice.NewSession(ctx, b.service), screen: b.screen,
		params: params, out: out, onPath: cid.NewSet(), walked: cid.NewSet()}
	go func() {
		err := car.WriteHeader(out, root)
		if err == nil {
			err = follow(ctx, w, p)
		}
		if err == nil {
			err = w.walk(ctx, root, pathOf(p))
		}
		out.CloseWithError(err)
	}()
	return md, carBody{r, &b.buffers}, nil
}

// followByLinks resolves a path through blocks that boxo cannot decode, and checks that its target is available.
func (b *backend) followByLinks(ctx context.Context, p path.ImmutablePath) (cid.Cid, bool) {
	end, err := unixfs.Follow(ctx, b.reader, pathOf(p))
	if err == nil {
		_, err = b.reader.Get(ctx, end)
	}
	return end, err == nil
}

// followByBoxo writes the blocks along p, by letting boxo resolve it through w.
func (b *backend) followByBoxo(ctx context.Context, w *carWriter, p path.ImmutablePath) error {
	resolver, err := b.over(w)
	if err == nil {
		_, err = resolver.ResolvePath(ctx, p)
	}
	return err
}

// writePath is followByBoxo for a path that only followByLinks resolves.
func writePath(ctx context.Context, w *carWriter, p path.ImmutablePath) error {
	_, err := unixfs.Follow(ctx, pathGetter{w}, pathOf(p))
	return err
}

// carWriter writes a DAG by its links alone, as `p2pnode car export` does. boxo decodes every block into the IPLD
// data model, which has no place for some CBOR that exists, lacks some codecs, and limits the depth.
type carWriter struct {
	store  // for the rest of boxo's blockstore
	source blockservice.BlockGetter
	screen *screen
	params gateway.CarParams
	out    io.Writer
	onPath *cid.Set
	walked *cid.Set
}

// Get serves the resolver of a path, and writes each block that it reads.
func (w *carWriter) Get(ctx context.Context, c cid.Cid) (blocks.Block, error) {
	return pathGetter{w}.Get(ctx, c)
}

type pathGetter struct{ w *carWriter }

func (g pathGetter) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	return g.w.send(ctx, c, g.w.onPath.Visit(c))
}

// send reads a block, and writes it if it is wanted and not inline.
func (w *carWriter) send(ctx context.Context, c cid.Cid, wanted bool) (block.Block, error) {
	got, err := w.source.GetBlock(ctx, c)
	if err != nil {
		return block.Block{}, err
	}
	b, ok := got.(block.Block)
	if !ok || b.Cid() != c {
		b, err = block.Verify(c, got.RawData())
	}
	if _, inline := block.Inline(c); err != nil || inline || !wanted {
		return b, err
	}
	return b, car.WriteBlock(w.out, b)
}

// pending is a block that has yet to be written to a CAR.
type pending struct {
	cid   cid.Cid
	dir   *unixfs.Path // nil unless the block is the CAR's root, or a shard or an entry of a directory
	name  string       // of an entry
	ahead bool         // it was prefetched
}

// walk writes the DAG at a path, depth first. It does not recurse, since untrusted content chooses the depth.
func (w *carWriter) walk(ctx context.Context, root cid.Cid, at unixfs.Path) error {
	f := fetchOf(ctx)
	for stack := []pending{{cid: root, dir: &at}}; len(stack) > 0; {
		next := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !w.params.Duplicates.Bool() && !w.walked.Visit(next.cid) {
			continue
		}

		links, err := w.visit(ctx, next)
		if err != nil {
			return err
		}
		slices.Reverse(links) // so that the first link is on top
		if len(stack)+len(links) > max(f.blocksMax, codec.LinksMax) {
			return errTooLarge
		}
		stack = append(stack, links...)

		// The top of the stack is written next. Prefetching it saves a round trip for each block.
		var ahead []cid.Cid
		for i := len(stack) - 1; i >= max(0, len(stack)-carPrefetchMax); i-- {
			if !stack[i].ahead {
				stack[i].ahead = true
				ahead = append(ahead, stack[i].cid)
			}
		}
		f.prefetch(ctx, ahead)
	}
	return nil
}

// visit writes a block unless it was written as part of the path, and returns the links to follow.
func (w *carWriter) visit(ctx context.Context, p pending) ([]pending, error) {
	wanted := !w.onPath.Has(p.cid)
	if _, inline := block.Inline(p.cid); wanted && !inline {
		if data, release, ok := w.screen.lendLeaf(ctx, p.cid); ok {
			defer release() // a pipe keeps no reference to written bytes
			return nil, car.WriteSection(w.out, p.cid, data)
		}
	}

	b, err := w.send(ctx, p.cid, wanted)
	if err != nil || w.params.Scope != gateway.DagScopeAll {
		return nil, err
	}
	return w.linksOf(ctx, b, p)
}

// linksOf returns the links of a block that need writing, and fails if one of them is a denied entry of a directory.
func (w *carWriter) linksOf(ctx context.Context, b block.Block, at pending) (list []pending, err error) {
	links, err := codec.Links(b)
	if err != nil {
		return nil, err
	}

	// Denylists name paths too, so the links of a directory carry its path. Tracking ends at segmentsMax, since no
	// request can name a longer path.
	var dir *unixfs.Path
	slot := 0 // the length of the slot prefix in a shard's link names
	if at.dir != nil && len(at.dir.Segments) < segmentsMax && mayList(b, fetchOf(ctx).nodes) {
		dir = at.dir
		if at.name != "" {
			dir = new(below(*at.dir, at.name))
		}
		if n, err := codec.Decode(b); err == nil && n.Type == codec.TypeShard {
			slot = len(fmt.Sprintf("%X", n.Fanout-1))
		}
	}

	for _, l := range links {
		p := pending{cid: l.Cid, dir: dir, name: l.Name[min(slot, len(l.Name)):]}
		if dir != nil && p.name != "" {
			if err := w.screen.checkPath(ctx, below(*dir, p.name)); err != nil {
				return nil, err
			}
		}
		if w.params.Duplicates.Bool() || !w.walked.Has(l.Cid) {
			list = append(list, p)
		}
	}
	return list, nil
}
