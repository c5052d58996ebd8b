// Package node assembles a peer: it opens a repo, starts the protocols, and
// introduces them to each other. It is the Go API of p2pnode: open a node, add
// and get files, pin them, connect to peers.
//
// It is not a protocol and holds no policy of one: retention, tickets, backups and the
// doctor are inner packages, to which its methods forward. What it adds is the order of an
// add (blocks are durable before the pin, the pin before the CID is returned).
//
// Invariant: what a method has acknowledged survives the death of the process
// and of the machine; and no block that is pinned or shared, or that a running call has
// written or reads, is ever collected.
//
// # Contracts
//
// These hold for Node and for everything it hands out:
//
//   - Close may be called at any time, from a callback or a loop body too. Running and later
//     calls fail with ErrClosed, or the like of gossip and replica; methods that report state,
//     such as Stats, go on working.
//   - A slice that is passed in may be reused when the call returns, and one that is returned
//     belongs to the caller. The bytes of a block.Block are shared and read-only.
//   - A call returns when its context ends, even while its io.Reader or io.Writer blocks. A
//     stream with deadlines, such as a net.Conn, is interrupted and left without a deadline. Of
//     any other, one Read or Write stays pending until the stream unblocks or is closed.
//   - A zero CID, path or peer ID, a nil stream and a zero Node, File or Adder are errors.
package node
