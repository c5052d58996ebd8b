package lab_test

import (
	"context"
	"strings"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/lab"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A simulator with one scenario, which "go run . run handover" plays. A test calls lab.Test(t, handover) instead.
func Example() {
	lab.Main(handover)
}

var handover = lab.Scenario{
	Name:  "handover",
	Doc:   "a pinned file outlives its publisher",
	Peers: 3,
	Run: func(ctx context.Context, net *lab.Network) error {
		if err := net.StartNodes(ctx, nil); err != nil {
			return err
		}
		peers := net.Peers()
		publisher, seeder, reader := peers[0], peers[1], peers[2]

		root, err := publisher.Node().Add(ctx, strings.NewReader("hello\n"), node.AddOptions{})
		if err != nil {
			return err
		}
		path := unixfs.Path{Root: root.Cid}
		if _, err := seeder.Node().Pin(ctx, path, "", nil); err != nil {
			return err
		}

		if err := publisher.Crash(); err != nil {
			return err
		}
		_, err = reader.Node().Pin(ctx, path, "", nil)
		return err
	},
}
