package doctor

import (
	"context"
	"slices"

	"github.com/ipfs/go-cid"
)

const resumeShares = "list them with p2pnode shares ls; withdraw those that had ended with p2pnode shares rm, and resume the others with p2pnode shares resume"

// checkPaused warns of the shares whose tickets a restore has paused.
func (d *Doctor) checkPaused(ctx context.Context) Finding {
	roots := d.Tickets.Paused(ctx)
	if len(roots) == 0 {
		return ok("no ticket is paused")
	}
	return warning("a restore has paused tickets of "+count(len(roots), "share")+", so their holders get nothing", resumeShares)
}

// isPaused reports whether root is the content of a share with a paused ticket.
func (d *Doctor) isPaused(ctx context.Context, root cid.Cid) bool {
	return slices.Contains(d.Tickets.Paused(ctx), root)
}
