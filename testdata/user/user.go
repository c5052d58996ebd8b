// Package user is the smallest user of a node; see TestUserCompilesFewFunctions.
package user

import "github.com/p2pnode/p2pnode/node"

func Close(n *node.Node) error { return n.Close() }
