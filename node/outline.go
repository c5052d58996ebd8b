package node

import (
	"context"
	"errors"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/access/ending"
	"github.com/p2pnode/p2pnode/unixfs"
)

// serveEndings lets peers learn the sizes, modes and times of files without fetching them.
func (n *Node) serveEndings() {
	server := &ending.Server{Life: n.life, Host: n.host, Store: n.store, MayServe: n.peerBlocks.MayServe}
	detach := server.Attach()
	n.closers = append(n.closers, func() error { detach(); return nil })
}

// describer asks the sources of a session about the entries whose blocks it would have to fetch.
func (n *Node) describer(s *Session) unixfs.Describer {
	if s.network == nil || !s.isOwners() {
		return func(context.Context, []unixfs.Link) map[cid.Cid]unixfs.Link { return nil }
	}
	client := ending.NewClient(n.host, s.network.Sources(), n.log)
	return func(ctx context.Context, entries []unixfs.Link) map[cid.Cid]unixfs.Link {
		var missing []cid.Cid
		for _, l := range entries {
			if !l.Cid.Defined() || !ending.MaySpare(l) || s.denied.Denies(l.Cid) {
				continue
			}
			if _, err := s.blocks.Size(ctx, l.Cid); errors.Is(err, block.ErrNotFound) {
				missing = append(missing, l.Cid)
			}
		}
		return client.Describe(ctx, missing)
	}
}

// awaitNodes returns when the store has the inner nodes of the announced DAG, or no peer is sending them. The next Get
// reports any failure.
func (s *Session) awaitNodes(ctx context.Context) {
	if s.network == nil {
		return
	}
	s.fetchDAG(ctx)
	if s.network.AwaitNodes(ctx) == nil {
		_ = s.flush(ctx)
	}
}
