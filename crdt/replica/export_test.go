package replica

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// Pull pulls from a peer.
func (d *Doc) Pull(ctx context.Context, from peer.ID) error {
	_, err := d.carrier.Pull(ctx, from)
	return err
}

// Receive takes what a peer has sent.
func (d *Doc) Receive(ctx context.Context, blocks []block.Block, heads ...crdt.Head) error {
	_, err := d.stored.Receive(ctx, "", blocks, heads)
	return err
}

// ServesPeerMax is ServesPeerMax.
const ServesPeerMax = station.ServesPeerMax

// Break makes the state in memory one at which everything panics, as memory that fails would.
func (d *Doc) Break() {
	if slices.Contains(d.replica.set.Loaded(), &d.stored) {
		_ = d.stored.Use(context.Background(), func(s *stored.State) error { s.Core = new(crdt.Doc); return nil })
	}
}

// Forge edits any part of the index.
func (w *Workspace) Forge(ctx context.Context, f func(*crdt.Tx)) error {
	return w.inner.EditIndex(ctx, f)
}

// ForgetIndex forgets the index alone.
func (w *Workspace) ForgetIndex(ctx context.Context) error {
	return w.index.replica.forget(ctx, w.index)
}

// CreateEarlierWorkspace creates a workspace as release 0.6 does: its members own the documents that they create.
func (r *Replica) CreateEarlierWorkspace(ctx context.Context, name string, o PrivateOptions) (*Workspace, error) {
	return r.createIndex(ctx, name, o)
}

// Content returns the content of a page that has arrived in its workspace, without the feed's help.
func (d *Doc) Content(ctx context.Context) (content []crdt.Delta, ok bool) {
	err := d.stored.UseSealed(ctx, func(s *stored.State) error { content = s.Core.PackedContent(); return nil })
	return content, err == nil && d.Workspace() != nil && !d.place.IsArriving()
}

// Loaded returns the number of documents in memory.
func (r *Replica) Loaded() int { return len(r.set.Loaded()) }

// Team returns the members.
func (w *Workspace) Team() *workspace.Team { return w.inner.Team() }
