package exchange

import (
	"context"
	"io"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/delta"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// Older is bytes from which a download may take parts of its leaves, so that only the differences travel.
type Older struct {
	// Files are indexed once, by content. A leaf finds its parts in any of them, at any offset.
	Files []OlderFile
	// Size returns about how many bytes a leaf has, or 0 if it is not worth the round trips of matching, as for a small
	// new file. It must not block. Default: all leaves are large, and worth it.
	Size func(leaf cid.Cid) int
	// Withholds, if set, is called before a verified leaf is delivered and stored that has bytes of these Files. If it
	// returns true, no other session gets that leaf. Older bytes are then used only while no other session fetches the same DAG.
	Withholds func(leaf cid.Cid, files []int) bool
}

// OlderFile is one file of an older version.
type OlderFile struct {
	Data io.ReaderAt
	Size int64
	// Trusts reports whether a peer may have these bytes. They are matched finely only against such a peer's
	// descriptions, which could test guesses at them. Otherwise, and if it is nil, they are matched in pieces of 32 KiB or
	// more. It must not block, and is called concurrently.
	Trusts func(peer.ID) bool
}

// Reuse lets the session's DAG take parts of its leaves from older bytes, in place of those of an earlier call. Call it
// before those leaves are wanted, and if possible before FetchDAG, or the first ones may be sent whole. The files are
// read concurrently until the session ends. Bytes that are wrong or unreadable only make a leaf travel whole.
func (s *Session) Reuse(o Older) {
	files := make([]delta.File, len(o.Files))
	for k, f := range o.Files {
		files[k] = delta.File(f)
	}
	s.tell(fetch.Reuse{Session: s.id, Older: &older{delta.NewOlder(files, s.done), o.Size, o.Withholds}})
}

// older is the fetch.Older of a session.
type older struct {
	*delta.Older
	size      func(cid.Cid) int
	withholds func(cid.Cid, []int) bool
}

func (o *older) Size(leaf cid.Cid) int {
	if o.size == nil {
		return block.SizeMax
	}
	return o.size(leaf)
}

func (o *older) IsPrivate() bool { return o.withholds != nil }

// match looks a description up. It returns nil if the exchange has stopped.
func (x *Exchange) match(ctx context.Context, a fetch.Match) any {
	if x.matching.Acquire(ctx, 1) != nil {
		return nil
	}
	defer x.matching.Release(1)

	recipe, err := a.Older.(*older).Match(a.Recipe, a.Description)
	if err != nil {
		x.log.Debug("match description", "peer", a.Description.From, "err", err)
	}
	return fetch.Matched{Job: a.Job, Recipe: recipe}
}

// build returns the arrival of a leaf that is made of older bytes and a patch, or nil if the exchange has stopped.
func (x *Exchange) build(ctx context.Context, a fetch.Build) any {
	size := int64(a.Recipe.Size)
	if x.unsaved.Acquire(ctx, size) != nil {
		return nil
	}

	leaf, err := x.buildLeaf(ctx, a)
	if err != nil {
		x.log.Debug("build leaf from an older version", "cid", a.Cid, "err", err)
	}
	o := a.Older.(*older)
	isWithheld := err == nil && o.IsPrivate() && o.withholds(a.Cid, a.Recipe.Files())
	return arrival{event: fetch.Built{Job: a.Job, Block: leaf, Withheld: isWithheld}, size: size}
}

func (x *Exchange) buildLeaf(ctx context.Context, a fetch.Build) (block.Block, error) {
	if err := x.matching.Acquire(ctx, 1); err != nil {
		return block.Block{}, err
	}
	defer x.matching.Release(1)

	data, err := a.Older.(*older).Build(&x.codec, a.Recipe, a.Patch)
	if err != nil {
		return block.Block{}, err
	}
	return block.Verify(a.Cid, data)
}
