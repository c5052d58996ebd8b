package gateway

import (
	"context"
	"io"

	"github.com/ipfs/boxo/blockservice"
	"github.com/ipfs/boxo/gateway"
	"github.com/ipfs/boxo/path"
	blocks "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/car"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// carWriter writes a DAG by its links alone. boxo decodes every block into the IPLD data model,
// which has no place for some CBOR that exists, such as maps with integer keys.
type carWriter struct {
	store  // for the rest of boxo's blockstore
	source blockservice.BlockGetter
	params gateway.CarParams
	out    io.Writer
	onPath *cid.Set
	walked *cid.Set
}

// linkedCAR returns the blocks on the way of p, and then the DAG at its end, which is root.
func (b *backend) linkedCAR(ctx context.Context, p path.ImmutablePath, root cid.Cid, params gateway.CarParams) (io.ReadCloser, error) {
	r, out := io.Pipe()
	w := &carWriter{store: store{local: nothing{}}, source: blockservice.NewSession(ctx, b.service),
		params: params, out: out, onPath: cid.NewSet(), walked: cid.NewSet()}
	resolver, err := b.over(w)
	if err != nil {
		return nil, err
	}
	go func() {
		err := car.WriteHeader(out, root)
		if err == nil {
			_, err = resolver.ResolvePath(ctx, p)
		}
		if err == nil {
			err = w.walk(ctx, root, 0)
		}
		out.CloseWithError(err)
	}()
	return r, nil
}

// Get is what resolving a path reads by, so that each block on the way is written.
func (w *carWriter) Get(ctx context.Context, c cid.Cid) (blocks.Block, error) {
	return w.send(ctx, c, w.onPath.Visit(c))
}

// send reads a block, and writes it if it is wanted and not part of its CID.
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

// walk writes a block and what is below it, depth first.
func (w *carWriter) walk(ctx context.Context, c cid.Cid, depth int) error {
	if !w.params.Duplicates.Bool() && !w.walked.Visit(c) {
		return nil
	}
	if depth > traversalDepthMax {
		return errTooDeep
	}
	b, err := w.send(ctx, c, !w.onPath.Has(c))
	if err != nil || w.params.Scope != gateway.DagScopeAll {
		return err
	}
	links, err := codec.Links(b)
	if err != nil {
		return err
	}
	for _, l := range links {
		if err := w.walk(ctx, l.Cid, depth+1); err != nil {
			return err
		}
	}
	return nil
}
