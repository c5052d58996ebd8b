package node

import (
	"context"

	"github.com/p2pnode/p2pnode/internal/adapter"
)

// Public returns a view of the node for reads on behalf of untrusted clients, such as a public gateway's. Its
// sessions, files, pins, exports, block lists and provider lookups treat private blocks as missing, under any context.
// They ask peers for such a block by its CID, and get it only from one that would send it to anyone.
//
// In all else the view is the node itself: it has the same tickets, documents, keys and backups, and closing either
// closes both.
func (n *Node) Public() *Node {
	view := n.newView()
	view.public = true
	return view
}

func (n *Node) newView() *Node {
	view := *n
	view.adapterHandle = adapter.NewHandle(&adapterAPI{&view})
	return &view
}

type publicOnlyKey struct{}

// PublicOnly returns a context under which a node, and the Get of its Local, act like those of [Node.Public].
//
// Deprecated: Use [Node.Public], whose rule a fresh context cannot drop.
func PublicOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, publicOnlyKey{}, true)
}

func isPublicOnly(ctx context.Context) bool { return ctx.Value(publicOnlyKey{}) != nil }

// isPublic reports whether a call serves a stranger. Inner packages get the answer as an argument.
func (n *Node) isPublic(ctx context.Context) bool { return n.public || isPublicOnly(ctx) }
