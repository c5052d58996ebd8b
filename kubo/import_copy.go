package kubo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// batchSize and batchBlocks are how much is collected before it is stored, since the store syncs for each batch.
	batchSize   = 16 << 20
	batchBlocks = 4096
	// groupPins and groupSize bound the pins whose blocks are stored together before they are pinned. A repeated
	// import reads an interrupted group again.
	groupPins = 256
	groupSize = 256 << 20
	// nameSizeMax is a node's limit for the name of a pin, in bytes. Kubo had none before 0.38.
	nameSizeMax = 255
)

// copier copies blocks into the node, and then creates the pins and the MFS entry that keep them.
type copier struct {
	*Plan
	node     *node.Node       // the owner's, since Kubo may have pinned blocks that a share has too
	public   block.Getter     // the only source of the node's own blocks
	whole    map[cid.Cid]bool // DAGs that have been copied without a gap
	damaged  map[string]bool  // multihashes that have been reported
	progress Progress

	to     block.Putter // of the running stage
	batch  []block.Block
	size   int   // of batch, in bytes
	staged int64 // bytes read in the running stage
}

func newCopier(p *Plan, n *node.Node) *copier {
	return &copier{Plan: p, node: n, public: n.Public().Local(), whole: make(map[cid.Cid]bool), damaged: make(map[string]bool),
		progress: Progress{TotalBytes: p.size, TotalPins: len(p.pins)}}
}

func (c *copier) run(ctx context.Context) error {
	c.o.Progress(c.progress)
	for len(c.pins) > 0 {
		if err := c.stage(ctx, c.copyPins); err != nil {
			return err
		}
	}
	if err := c.stage(ctx, c.copyMFS); err != nil || c.o.Scope != AllBlocks {
		return err
	}
	before := c.result.Blocks
	for hashes := range slices.Chunk(slices.Sorted(maps.Keys(c.lacking)), batchBlocks) {
		if err := c.stage(ctx, func(ctx context.Context) error { return c.copyUnpinned(ctx, hashes) }); err != nil {
			return err
		}
	}
	c.result.Unpinned = c.result.Blocks - before
	return nil
}

// stage runs a step whose blocks are safe from eviction until it ends.
func (c *copier) stage(ctx context.Context, step func(context.Context) error) error {
	return adapter.Of(c.node).Stage(func(to block.Putter) error {
		c.to, c.staged = to, 0
		return step(ctx)
	})
}

// copy reads a block and adds it to the batch. If Kubo has lost it, the node's public copy is used.
func (c *copier) copy(ctx context.Context, id cid.Cid) (block.Block, error) {
	b, err := c.from.Get(ctx, id)
	if err != nil {
		var mineErr error
		if b, mineErr = c.public.Get(ctx, id); mineErr != nil {
			if hash := string(id.Hash()); !errors.Is(err, block.ErrNotFound) && !c.damaged[hash] && ctx.Err() == nil {
				c.damaged[hash] = true
				c.problem(Problem{Kind: "block", Cid: id.String()}, err)
			}
			return b, &gap{err}
		}
	}
	c.batch, c.size, c.staged = append(c.batch, b), c.size+b.Size(), c.staged+int64(b.Size())
	if c.size < batchSize && len(c.batch) < batchBlocks {
		return b, nil
	}
	return b, c.flush(ctx)
}

func (c *copier) flush(ctx context.Context) error {
	batch := c.batch
	c.batch, c.size = nil, 0
	if err := c.to.Put(ctx, batch...); err != nil {
		return fmt.Errorf("store Kubo's blocks: %w", err)
	}
	for _, b := range batch {
		if size, lacked := c.lacking[string(b.Cid().Hash())]; lacked {
			delete(c.lacking, string(b.Cid().Hash()))
			c.result.Blocks, c.result.Bytes = c.result.Blocks+1, c.result.Bytes+size
		}
	}
	c.progress.Bytes = c.result.Bytes
	c.o.Progress(c.progress)
	return nil
}

// copyPins copies the blocks of the next group of pins, and then pins those whose DAGs are complete.
func (c *copier) copyPins(ctx context.Context) error {
	var complete []fsrepo.Pin
	for i := 0; len(c.pins) > 0 && i < groupPins && c.staged < groupSize; i++ {
		pin := c.pins[0]
		c.pins = c.pins[1:]
		found, err := walk(ctx, c.copy, pin, c.whole)
		if err != nil {
			return err
		}
		if found.count == 0 {
			complete = append(complete, pin)
			continue
		}
		c.progress.Pins++
		c.problem(aboutPin(pin), fmt.Errorf("incomplete, so not pinned; missing or damaged blocks: %d; the first: %w", found.count, found.first))
	}
	if err := c.flush(ctx); err != nil {
		return err
	}
	for _, pin := range complete {
		if err := c.count(ctx, &c.result.Pins, aboutPin(pin), c.pin(ctx, pin)); err != nil {
			return err
		}
		c.progress.Pins++
		c.o.Progress(c.progress)
	}
	return nil
}

func aboutPin(pin fsrepo.Pin) Problem {
	return Problem{Kind: "pin", Cid: pin.Cid.String(), Name: pin.Name}
}

func (c *copier) pin(ctx context.Context, pin fsrepo.Pin) (err error) {
	name := strings.ToValidUTF8(pin.Name[:min(len(pin.Name), nameSizeMax)], "")
	if !pin.Direct {
		_, err = adapter.Of(c.node).Pinning(adapter.Unchecked).Pin(ctx, unixfs.Path{Root: pin.Cid}, name, nil)
		return err
	}
	err = adapter.Of(c.node).Pinning(adapter.Unchecked).PinDirect(ctx, pin.Cid, name)
	if errors.Is(err, node.ErrPinnedRecursively) {
		return nil
	}
	return err
}

// copyMFS copies the blocks of Kubo's MFS, the folder of its files API, and links that folder into the node's MFS
// unless it is empty. Blocks that Kubo lacks too are only counted.
func (c *copier) copyMFS(ctx context.Context) error {
	if !c.mfsRoot.Defined() {
		return nil
	}
	found, err := walk(ctx, c.copy, fsrepo.Pin{Cid: c.mfsRoot}, c.whole)
	if err == nil {
		err = c.flush(ctx)
	}
	if err != nil {
		return err
	}
	files := mfs.New(c.node).Offline()
	root, err := files.StatCid(ctx, c.mfsRoot)
	if err == nil && root.Links > 0 {
		var path string
		if path, err = files.Adopt(ctx, c.mfsRoot, "kubo"); err == nil {
			c.result.MFS = &MFS{Cid: c.mfsRoot.String(), Path: path, Missing: found.count}
		}
	}
	return c.count(ctx, new(int), Problem{Kind: "mfs", Cid: c.mfsRoot.String()}, err)
}

func (c *copier) copyUnpinned(ctx context.Context, hashes []string) error {
	for _, hash := range hashes {
		_, err := c.copy(ctx, cid.NewCidV1(cid.Raw, []byte(hash)))
		if err != nil && !errors.As(err, new(*gap)) {
			return err
		}
	}
	return errors.Join(c.flush(ctx), ctx.Err())
}
