package node

import "github.com/p2pnode/p2pnode/crdt/replica"

// keepOptions returns the settings of the node as a keeper.
func (n *Node) keepOptions(o Options) replica.KeepOptions { return replica.KeepOptions{} }
