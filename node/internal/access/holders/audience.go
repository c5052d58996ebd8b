package holders

import (
	"context"

	"github.com/p2pnode/p2pnode/block"
)

// audience is what the network has said about the root of a fetch.
type audience int

const (
	audienceUnknown audience = iota
	audiencePublic
	audiencePrivate
)

// rootIsPublic reports whether a peer serves the root of the fetch without a ticket. Labels err on the private side,
// for example after an interrupted backup or restore, and must not make public content unfetchable. Asking names only
// the CID that the user gave, as the same command would on an empty repo.
func (r *Reader) rootIsPublic(ctx context.Context) bool {
	select {
	case known := <-r.rootAudience:
		if known == audienceUnknown {
			known = r.askForRoot(ctx)
		}
		r.rootAudience <- known
		return known == audiencePublic
	case <-ctx.Done():
		return false
	}
}

func (r *Reader) askForRoot(ctx context.Context) audience {
	root := r.root()
	if _, inline := block.Inline(root); inline || !root.Defined() || r.repairs.Load() {
		return audiencePrivate // no peer can answer, or no user has named it
	}
	if r.h.above(ctx, root, func(t *held) bool { return t.Proof && t.over() == nil }) != nil {
		return audiencePrivate // a holder would serve it for that ticket
	}
	switch _, err := r.open.Get(ctx, root); {
	case err == nil:
		return audiencePublic
	case ctx.Err() != nil:
		return audienceUnknown
	}
	return audiencePrivate
}
