package gateway

import (
	"context"
	"errors"
	"sync"

	"github.com/ipfs/boxo/exchange"
	blocks "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
)

// getsMax is how many blocks of a batch are requested at once.
const getsMax = 16

var errReadOnly = errors.New("the gateway is read-only")

// store adapts the local getter to boxo's blockstore.
type store struct{ local block.Getter }

func (s store) Get(ctx context.Context, c cid.Cid) (blocks.Block, error) {
	b, err := s.find(ctx, c)
	if err != nil {
		return nil, err
	}
	if f := fetchOf(ctx); f != nil {
		if err := f.descend(b); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func (s store) find(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := s.local.Get(ctx, c)
	if errors.Is(err, block.ErrNotFound) {
		// Only this error makes boxo ask the exchange.
		return block.Block{}, ipld.ErrNotFound{Cid: c}
	} else if err != nil {
		return block.Block{}, err
	}
	if f := fetchOf(ctx); f != nil {
		if err := f.spend(b); err != nil {
			return block.Block{}, err
		}
	}
	return b, nil
}

func (s store) Has(ctx context.Context, c cid.Cid) (bool, error) {
	_, err := s.find(ctx, c)
	if ipld.IsNotFound(err) {
		return false, nil
	}
	return err == nil, err
}

func (s store) GetSize(ctx context.Context, c cid.Cid) (int, error) {
	b, err := s.find(ctx, c)
	if err != nil {
		return -1, err
	}
	return b.Size(), nil
}

// Put and PutMany do nothing. boxo calls them with blocks from the source, which does its own caching.
func (s store) Put(context.Context, blocks.Block) error       { return nil }
func (s store) PutMany(context.Context, []blocks.Block) error { return nil }

func (s store) DeleteBlock(context.Context, cid.Cid) error { return errReadOnly }

func (s store) AllKeysChan(context.Context) (<-chan cid.Cid, error) { return nil, errReadOnly }

// network adapts the source to boxo's exchange. boxo opens one session for each request, at the first block that is not
// local.
type network struct {
	source func(ctx context.Context) block.Getter // nil if the gateway does not fetch
	screen *screen
}

func (n network) NewSession(ctx context.Context) exchange.Fetcher {
	f := fetchOf(ctx)
	if n.source == nil {
		return session{fetch: f, screen: n.screen}
	}
	if f != nil && f.offline {
		return session{get: nothing{}, fetch: f, screen: n.screen}
	}
	get := n.source(ctx)
	if f != nil {
		f.watch(get)
	}
	return session{get: get, fetch: f, screen: n.screen}
}

func (n network) GetBlock(ctx context.Context, c cid.Cid) (blocks.Block, error) {
	return n.NewSession(ctx).GetBlock(ctx, c)
}

func (n network) GetBlocks(ctx context.Context, cids []cid.Cid) (<-chan blocks.Block, error) {
	return n.NewSession(ctx).GetBlocks(ctx, cids)
}

func (n network) NotifyNewBlocks(context.Context, ...blocks.Block) error { return nil }
func (n network) Close() error                                           { return nil }

// session fetches the blocks of one request.
type session struct {
	get    block.Getter // nil if the gateway does not fetch
	fetch  *fetch
	screen *screen
}

func (s session) GetBlock(ctx context.Context, c cid.Cid) (blocks.Block, error) {
	if err := s.screen.checkBlock(ctx, c); err != nil { // in a batch, boxo takes any error of the store for a miss
		return nil, err
	}
	if s.get == nil {
		return nil, s.fetch.refuse(notHosted(c))
	}

	// While the Get runs, a timeout can name the block that it waits for.
	if s.fetch != nil {
		defer s.fetch.ask(c)()
	}
	b, err := s.get.Get(ctx, c)
	if err != nil {
		if s.fetch != nil {
			err = s.fetch.lost(ctx, c, err)
		}
		return nil, err
	}

	if s.fetch != nil {
		if err := errors.Join(s.fetch.spend(b), s.fetch.descend(b)); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// GetBlocks sends the blocks in any order, and omits those that are unavailable.
func (s session) GetBlocks(ctx context.Context, cids []cid.Cid) (<-chan blocks.Block, error) {
	if p, ok := s.get.(block.Prefetcher); ok {
		p.Prefetch(ctx, cids...)
	}

	out := make(chan blocks.Block)
	todo := make(chan cid.Cid, len(cids))
	for _, c := range cids {
		todo <- c
	}
	close(todo)

	var running sync.WaitGroup
	for range min(getsMax, len(cids)) {
		running.Go(func() {
			for c := range todo {
				b, err := s.GetBlock(ctx, c)
				if err != nil {
					continue
				}
				select {
				case out <- b:
				case <-ctx.Done():
					return
				}
			}
		})
	}

	go func() {
		running.Wait()
		close(out)
	}()
	return out, nil
}

// nothing is a getter without blocks. It replaces the network for a request that must stay local.
type nothing struct{}

func (nothing) Get(_ context.Context, c cid.Cid) (block.Block, error) {
	return block.Block{}, &block.NotFoundError{Cid: c}
}
