package node_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Alice shares a file privately. The ticket gives Bob her address and the right to fetch it.
func ExampleNode_OpenTicket() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	loopback := node.Options{Network: "example", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, NoNATTraversal: true}
	alice, err := node.Open(ctx, loopback)
	check(err)
	defer alice.Close()
	bob, err := node.Open(ctx, loopback)
	check(err)
	defer bob.Close()

	root, err := alice.Add(ctx, strings.NewReader("for bob only\n"), node.AddOptions{Share: &node.ShareOptions{}})
	check(err)
	ticket, err := alice.Ticket(ctx, root.Cid)
	check(err)

	share, err := bob.OpenTicket(ctx, ticket)
	check(err)
	file, err := bob.OpenFile(ctx, unixfs.Path{Root: share.Cid})
	check(err)
	defer file.Close()
	io.Copy(os.Stdout, file)
	// Output: for bob only
}

// Bob dials one of Alice's addresses.
func ExampleNode_Connect() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	loopback := node.Options{Network: "example", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, NoNATTraversal: true}
	alice, err := node.Open(ctx, loopback)
	check(err)
	defer alice.Close()
	bob, err := node.Open(ctx, loopback)
	check(err)
	defer bob.Close()

	check(bob.Connect(ctx, alice.Addrs()[0]))
	for _, p := range bob.Peers() {
		if p.ID == alice.ID().String() {
			fmt.Println("connected to alice:", p.Path)
		}
	}
	// Output: connected to alice: direct
}

// A subscriber receives a topic's messages from all peers, and also from its own node.
func ExampleNode_Subscribe() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	n, err := node.Open(ctx, node.Options{Network: "example", Listen: []string{}, NoMDNS: true, NoNATTraversal: true})
	check(err)
	defer n.Close()

	// Messages are not stored, so this one is sent only once the subscription is in place.
	ready := func() {
		_, err := n.PublishMessage(ctx, "weather", []byte("rain"))
		check(err)
	}
	for message, err := range n.Subscribe(ctx, "weather", ready) {
		check(err)
		fmt.Println(string(message.Data))
		break
	}
	// Output: rain
}
