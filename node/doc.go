// Package node embeds a p2pnode peer in a Go program.
//
// Most programs need [Open] and [Node.Close], [Node.Add] to publish a file, [Node.OpenFile] to fetch one, and
// [Node.Pin] to keep it. The zero [Options] keep everything in memory; set Repo to store it on disk.
//
//	n, err := node.Open(ctx, node.Options{Repo: dir})
//	...
//	defer n.Close()
//	root, err := n.Add(ctx, r, node.AddOptions{})
//
// # Tasks
//
//   - Publish: [Node.Add] for a file, [Node.NewAdd] for a directory.
//   - Fetch: [Node.OpenFile], [Node.Get], [Node.List], [Node.FS].
//   - Share privately: AddOptions.Share and [Node.Ticket]; the receiver calls [Node.OpenTicket].
//   - Publish and follow versions: ShareOptions.Live, [Node.Follow], [Node.PinNewest].
//   - Keep or free content: [Node.Pin], [Node.Unpin], [Node.GC].
//   - Edit CRDT documents: [Node.Docs], [Node.ShareDoc], [Node.JoinDoc].
//   - Reach peers: [Node.Connect], [Node.Gossip], [Node.Doctor].
//   - Serve untrusted clients: [Node.Public].
//   - Protect data: [Node.Backup], [Node.Restore], [Node.Verify].
//
// The package only assembles the protocols; its methods forward to inner packages, which hold the policy. To see how
// the parts are connected, read Open in node.go first, then repo.go for storage and network.go for the protocols.
//
// # Contracts
//
// An acknowledged write survives a process crash and a power loss: blocks are durable before their pin, and the pin
// before the CID is returned. Garbage collection never removes a block that is pinned or shared, or that a running
// call has written or is reading.
//
// The following holds for Node and every value that it returns:
//
//   - Close may be called at any time, even from a callback or a loop body. Running and later calls fail with
//     ErrClosed, or its equivalent in gossip and replica. Methods that report state, such as Stats, keep working.
//   - A slice argument may be reused after the call, and a returned slice belongs to the caller. The bytes of a
//     block.Block are shared and read-only.
//   - A call returns when its context ends, even if its io.Reader or io.Writer blocks. A stream with deadlines,
//     such as a net.Conn, is interrupted and left without a deadline. On any other stream, one Read or Write stays
//     pending until it unblocks or is closed.
//   - A zero CID, path or peer ID, a nil stream, and a zero Node, File or Adder cause errors.
package node
