package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/departure"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
)

// UnfetchedError means that a removal or demotion was made, but without all work that online members have. A call that
// has no field for [Removal.Unfetched] returns it together with its result.
type UnfetchedError struct{ Docs []WorkspaceDoc }

func (e *UnfetchedError) Error() string {
	return "the change of members is made, but the member's last edits may be void: an online device did not send its version of " + spaces.NamesOf(convert(e.Docs, entryOf))
}

// unfetchedError returns nil for no documents.
func unfetchedError(docs []WorkspaceDoc) error {
	if len(docs) == 0 {
		return nil
	}
	return &UnfetchedError{docs}
}

// prepareDeparture is departure.Preparer.Prepare for one document of any kind.
func (d *Doc) prepareDeparture(ctx context.Context, x departure.Plan) (short departure.Shortfall, err error) {
	err = d.stored.WhileOpen(ctx, func(ctx context.Context) (err error) {
		p, ok := d.asPrivate()
		if !ok || d.place.FindWorkspace(ctx) != nil { // the revocation is refused
			return nil
		}
		short, err = d.replica.departures.Prepare(ctx, x, p.place)
		return err
	})
	if err != nil {
		return short, fmt.Errorf("fetch the work of %s in %s: no role was changed: %w", x.Who, d.id, err)
	}
	return short, nil
}

// CatchUpProgress returns how many versions of documents the running removals, demotions, unlinkings and calls of
// [Workspace.Settle] wait for, and how many of those are done. Each member's version counts. Both are 0 if none waits.
func (r *Replica) CatchUpProgress() (done, total int) {
	if r.spaces == nil { // a zero Replica
		return 0, 0
	}
	n := r.spaces.Progress()
	return n.Done, n.Total
}
