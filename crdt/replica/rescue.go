package replica

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Recoverable returns the versions that this node saved because later commits voided its own edits,
// or came from a removed manager. Each is a list of heads: At reads the version, and Fork makes a
// new document of it and takes it off this list. Restarts and Compact do not remove them.
func (d *Doc) Recoverable(ctx context.Context) ([][]commit.ID, error) {
	return d.stored.Recoverable(ctx)
}
