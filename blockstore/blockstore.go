// Package blockstore defines the Store interface and an in-memory implementation, Mem.
//
// Call [NewMem], or [github.com/p2pnode/p2pnode/blockstore/disk.Open] for durable storage, then Put and Get of the
// [Store]. Test a new implementation with storetest.Run. Stores never use the network.
//
// Invariant: a store never returns bytes that do not hash to the requested CID.
package blockstore

import (
	"context"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// Store stores blocks by multihash: CIDs that differ only in version or codec name the same bytes, and Get returns
// the block under the requested CID.
//
// Identity CIDs embed their block: Get and Size always succeed for them, Put and Delete ignore them, and All omits
// them.
//
// All methods are safe for concurrent use. They fail with the context's error once it has ended, and on CIDs that
// block.Check rejects, except that Delete ignores those.
type Store interface {
	// Get returns the block, or an error matching block.ErrNotFound.
	block.Getter

	// Put stores all blocks. When it returns nil, they are as durable as the store allows. Duplicates take no space.
	block.Putter

	// Size returns a block's length without reading it, or an error matching block.ErrNotFound.
	Size(ctx context.Context, c cid.Cid) (int, error)

	// Delete removes blocks. A missing block is not an error.
	Delete(ctx context.Context, cids ...cid.Cid) error

	// All yields, in no particular order, every block that was stored when the loop started and has not been deleted,
	// under the CID of its first Put. Blocks added meanwhile may or may not appear. The loop may call any method,
	// including Delete. The listing is complete unless it ends with an error, which is yielded once.
	All(ctx context.Context) iter.Seq2[cid.Cid, error]
}
