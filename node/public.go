package node

import (
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// Public returns a view of the node for reads on behalf of untrusted clients, such as a public gateway's. Its
// sessions, files, pins, exports, block lists and provider lookups treat private blocks as missing.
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

// reader returns the party for which this view of the node reads.
func (n *Node) reader() access.Reader {
	if n.public {
		return access.Visitor
	}
	return access.Owner
}

// blocks returns the store as that party sees it.
func (n *Node) blocks() access.View { return n.access.For(n.reader()) }
