package replica

import (
	"context"
	"iter"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Delta is a notification that part of a document has changed.
//
//   - Path is the keys from the root to the change. Empty means anywhere, or roles.
//   - Kind is the kind at Path, or 0 without a path. A map's content may have changed too.
//   - Author made the change; it is the zero Author for several.
//   - Local means that this node made the change.
//   - Voided means that the author's change lost its effect: it was concurrent with the author's removal, or a horizon
//     excludes it.
type Delta = stored.Delta

// Watch yields changes from the start of the iteration until ctx ends. It ends with [ErrClosed]
// after Close, and [ErrUnknown] after Forget. The first delta comes at once and has no path:
// read the document then to miss nothing. A slow consumer never blocks the document: its deltas
// are coalesced, into one without a path if there are too many.
func (d *Doc) Watch(ctx context.Context) iter.Seq2[Delta, error] {
	return d.stored.Watch(ctx)
}

// Changed returns a channel that is closed when a document is added or forgotten, the members of a private one change,
// this device learns of its removal, or the replica goes offline or online or closes. Take it before reading that state.
func (r *Replica) Changed() <-chan struct{} {
	return r.set.Changed()
}
