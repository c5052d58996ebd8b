// Package kubo lets a node take the place of Kubo, the IPFS daemon.
//
// [Listen] and [NewServer] serve Kubo's RPC API, so the ipfs command, its client libraries and ipfs-cluster work unchanged:
//
//	l, err := kubo.Listen("127.0.0.1:5001")
//	server, err := kubo.NewServer(n, l.Addr(), kubo.ServerOptions{})
//	err = server.Serve(l)
//
// [OpenRepo], [Repo.Prepare] and [Plan.Run] copy the repo of a stopped Kubo into a node: keys, IPNS records, pins, MFS
// and unpinned blocks. Each step skips what the node has, so an interrupted import continues when it is repeated.
//
// Invariants: the RPC API treats a private block as absent. An import makes a pin only after all its blocks are
// stored, never with the help of a private block, and replaces nothing that the node has.
package kubo
