// Host is a plain program that embeds a node, for the fault sweep. It prepares nothing that the p2pnode command does, such
// as a logger. It opens the repo that its argument names, edits a document, adds a file, and closes the node.
//
// Its last line is "returned", which shows that the library has not ended the program.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/node"
)

func main() {
	err := run(context.Background(), os.Args[1])
	if err != nil {
		fmt.Println("error:", err)
	}
	fmt.Println("returned")
	if err != nil {
		os.Exit(1)
	}
}

func run(ctx context.Context, repo string) (err error) {
	n, err := node.Open(ctx, node.Options{Repo: repo, Network: "faults", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Close()) }()

	docs, err := n.Docs()
	if err != nil {
		return err
	}
	notes, err := docs.Open(ctx, "notes")
	if err != nil {
		return err
	}
	// The value is the one that the fixtures have, so that a migration leaves all facts as they were.
	_, err = notes.Update(ctx, func(tx *crdt.Tx) error {
		tx.Set("title", "Lisbon")
		return nil
	})
	if err != nil {
		return err
	}

	added, err := n.Add(ctx, strings.NewReader("a file of the host"), node.AddOptions{})
	if err != nil {
		return err
	}
	fmt.Println(added.Cid)
	return nil
}
