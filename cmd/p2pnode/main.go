// Command p2pnode shares files and documents between peers, and runs the node
// as a daemon. "p2pnode --help" lists its commands, and docs/cli.md is the
// reference.
//
// Commands call the control API: over the socket of a running daemon, or in
// memory on the repo if none runs.
//
// Invariant: standard output carries only data, and the exit code gives the
// class of a failure (errors.go). Names from peers are checked before they
// reach the terminal or the file system.
package main

import "os"

func main() {
	escapeLibraryLogs()
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
