package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Alice publishes versions under one ticket, and Bob reads each until she withdraws it.
func ExampleNode_Follow() {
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

	var ticket string
	live := node.AddOptions{Share: &node.ShareOptions{Live: "forecast"}, Ticket: func(text string) { ticket = text }}
	first, err := alice.Add(ctx, strings.NewReader("rain\n"), live)
	check(err)

	var last node.Version
	for v, err := range bob.Follow(ctx, ticket) {
		if errors.Is(err, node.ErrWithdrawn) {
			fmt.Println("withdrawn")
			break
		}
		check(err)
		if v.Cid == last.Cid { // only its Source has changed
			continue
		}
		file, err := bob.OpenFile(ctx, unixfs.Path{Root: v.Cid})
		check(err)
		io.Copy(os.Stdout, file)
		file.Close()

		if last = v; v.Cid == first.Cid {
			_, err = alice.Add(ctx, strings.NewReader("sun\n"), live)
		} else {
			_, err = alice.Withdraw(ctx, ticket)
		}
		check(err)
	}
	// Output:
	// rain
	// sun
	// withdrawn
}
