// Command p2pnode shares files and documents between peers, and runs the node as a daemon. "p2pnode --help" lists its
// commands, and docs/reference/cli.md is the reference.
package main

import "github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli"

func main() { cli.Main() }
