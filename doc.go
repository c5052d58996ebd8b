// Package p2pnode is a peer-to-peer content-addressed network.
//
// The root holds no code. A program starts at one of four packages, each of which has a runnable example.
//
// # Files: node
//
// Package [github.com/p2pnode/p2pnode/node] runs a peer inside your program. It adds, fetches, pins and
// privately shares files and folders. In the package's example, one node adds a file and another fetches it.
//
// # Collaborative apps: crdt/app
//
// Package [github.com/p2pnode/p2pnode/crdt/app] keeps Go values in documents that several people edit, online or
// offline. In the package's example, two people edit the plan of a trip, and their edits merge.
//
// # A running daemon: control
//
// Package [github.com/p2pnode/p2pnode/control] is the client of the daemon that the command p2pnode starts. The
// example of [github.com/p2pnode/p2pnode/control.Dial] connects to one and adds a file.
//
// # Simulation: testground/lab
//
// Package [github.com/p2pnode/p2pnode/testground/lab] runs your app or protocol on hundreds of peers in one process,
// in virtual time. The package's example crashes a file's publisher, and fetches the file from another peer.
//
// # Other packages
//
// The remaining packages are parts of a node, such as dht, or serve one, such as gateway.
// docs/reference/compatibility.md says what they promise.
//
// The command is in cmd/p2pnode, and complete programs are in examples. ARCHITECTURE.md says where each thing lives
// and why.
package p2pnode
