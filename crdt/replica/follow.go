package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Step is the change from one state of a document to the next. Followers share it, and must not modify it.
//
//   - Version is the new state's: see [crdt.Doc.Version]. Locked counts the commits that it omits for lack of a key.
//   - Deltas turn the previous state into the new one. If Whole is set, they start from an empty document instead.
//   - Authors have made the step's commits. Local means that they are all this node's, and Origin is the label that
//     was passed to Transact or Revert.
type Step = stored.Step

// Follow calls f with every step of the document once it is on disk, and before the edit that made it returns. The
// first step is whole, and so is one after the document was reloaded. A copy that applies all steps always equals the
// document, which [Doc.Watch] with [Doc.Diff] cannot promise. Package crdt/app keeps such a copy.
//
// The document waits for f, which must not call it. Follow returns the error of ctx, [ErrClosed] after Close, or
// [ErrUnknown] after Forget.
func (d *Doc) Follow(ctx context.Context, f func(Step)) error {
	if f == nil {
		return fmt.Errorf("follow %s: the function is nil", d.id)
	}
	return d.FollowPacked(ctx, func(s Step) {
		if s.Whole {
			s.Deltas = crdt.Unpack(s.Deltas)
		}
		f(s)
	})
}

// FollowPacked is Follow for large documents: a whole step has the deltas of [crdt.Doc.PackedContent].
func (d *Doc) FollowPacked(ctx context.Context, f func(Step)) error {
	if f == nil {
		return fmt.Errorf("follow %s: the function is nil", d.id)
	}
	return d.stored.FollowPacked(ctx, f)
}

// Flush waits until every edit that reads have shown so far is on disk, and has reached the followers.
func (d *Doc) Flush(ctx context.Context) error {
	return d.stored.Flush(ctx)
}
