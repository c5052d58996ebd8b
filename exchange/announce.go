package exchange

import (
	"context"

	"github.com/ipfs/go-cid"
)

// AnnounceNow is Announce in the caller's goroutine: a FetchDAG that follows it does not request these blocks.
func (x *Exchange) AnnounceNow(ctx context.Context, cids ...cid.Cid) { x.announce(ctx, cids) }
