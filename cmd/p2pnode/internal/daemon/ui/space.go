package ui

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// space gives back the space of content that the user has removed. That can take long, so it has a request of its own,
// for which no button waits.
type space struct{ node *node.Node }

// free deletes the blocks below Root that nothing else keeps. It goes on if the tab is closed.
func (s space) free(ctx context.Context, in struct{ Root string }) (struct{}, error) {
	root, err := cid.Decode(in.Root)
	if err != nil {
		return struct{}{}, err
	}
	return struct{}{}, adapter.Of(s.node).Free(context.WithoutCancel(ctx), root)
}
