package node_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Add returns the CID by which any peer can fetch the file, and pins it.
func ExampleNode_Add() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	n, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer n.Close()

	root, err := n.Add(ctx, strings.NewReader("hello\n"), node.AddOptions{Name: "greeting"})
	check(err)
	fmt.Println(root.Cid)

	for pin, err := range n.Pins(ctx) {
		check(err)
		fmt.Println("pinned as", pin.Name)
	}
	// Output:
	// bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am
	// pinned as greeting
}

// Garbage collection keeps a file while it is pinned.
func ExampleNode_Pin() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	n, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer n.Close()
	root, err := n.Add(ctx, strings.NewReader("hello\n"), node.AddOptions{NoPin: true})
	check(err)

	_, err = n.Pin(ctx, unixfs.Path{Root: root.Cid}, "greeting", nil)
	check(err)
	gc, err := n.GC(ctx, node.GCOptions{})
	check(err)
	fmt.Println("blocks removed while pinned:", gc.Removed)

	check(n.Unpin(ctx, root.Cid))
	gc, err = n.GC(ctx, node.GCOptions{})
	check(err)
	fmt.Println("blocks removed after Unpin:", gc.Removed)
	// Output:
	// blocks removed while pinned: 0
	// blocks removed after Unpin: 1
}

// A CAR file carries content between nodes without a network.
func ExampleNode_ExportCAR() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	alice, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer alice.Close()
	bob, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer bob.Close()

	root, err := alice.Add(ctx, strings.NewReader("hello, bob\n"), node.AddOptions{})
	check(err)
	var car bytes.Buffer
	check(alice.ExportCAR(ctx, unixfs.Path{Root: root.Cid}, &car))

	roots, err := bob.ImportCAR(ctx, &car)
	check(err)
	file, err := bob.OpenFile(ctx, unixfs.Path{Root: roots[0]})
	check(err)
	defer file.Close()
	io.Copy(os.Stdout, file)
	// Output: hello, bob
}

// A running node writes its repo to a tar, from which another node restores the content.
func ExampleNode_Backup() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	check(err)
	defer os.RemoveAll(dir)
	old, err := node.Open(ctx, node.Options{Repo: filepath.Join(dir, "repo"), Offline: true})
	check(err)
	defer old.Close()
	_, err = old.Add(ctx, strings.NewReader("chapter 1\n"), node.AddOptions{Name: "thesis"})
	check(err)

	tar, err := os.Create(filepath.Join(dir, "backup.tar"))
	check(err)
	check(old.Backup(ctx, tar, nil))
	check(tar.Close())

	fresh, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer fresh.Close()
	_, err = fresh.Restore(ctx, []string{tar.Name()}, node.RestoreOptions{})
	check(err)
	for pin, err := range fresh.Pins(ctx) {
		check(err)
		fmt.Println("restored", pin.Name)
	}
	// Output: restored thesis
}

// An IPNS name stays the same while the content behind it changes.
func ExampleNode_PublishName() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	n, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer n.Close()
	key, err := n.GenerateKey(ctx, "forecast", node.KeyOptions{})
	check(err)

	for _, text := range []string{"rain\n", "sun\n"} {
		root, err := n.Add(ctx, strings.NewReader(text), node.AddOptions{})
		check(err)
		_, err = n.PublishName(ctx, root.Cid.String(), node.PublishOptions{Key: "forecast", Local: true})
		check(err)
	}

	path, err := n.ResolvePath(ctx, "/ipns/"+key.Name)
	check(err)
	file, err := n.OpenFile(ctx, path)
	check(err)
	defer file.Close()
	io.Copy(os.Stdout, file)
	// Output: sun
}

// The public view reads an added file, but not one that is shared by ticket.
func ExampleNode_Public() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	n, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer n.Close()
	poster, err := n.Add(ctx, strings.NewReader("for everyone\n"), node.AddOptions{})
	check(err)
	letter, err := n.Add(ctx, strings.NewReader("for bob\n"), node.AddOptions{Share: &node.ShareOptions{}})
	check(err)

	for _, root := range []unixfs.Link{poster, letter} {
		file, err := n.Public().OpenFile(ctx, unixfs.Path{Root: root.Cid})
		if err != nil {
			fmt.Println("not available")
			continue
		}
		io.Copy(os.Stdout, file)
		file.Close()
	}
	// Output:
	// for everyone
	// not available
}

// Ready suits a health check, and Stats a status page.
func ExampleNode_Ready() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	n, err := node.Open(ctx, node.Options{Offline: true})
	check(err)
	defer n.Close()
	_, err = n.Add(ctx, strings.NewReader("hello\n"), node.AddOptions{})
	check(err)

	fmt.Println("ready:", n.Ready() == nil)
	fmt.Println("pins:", n.Stats().Pins)

	check(n.Close())
	fmt.Println("ready after Close:", n.Ready() == nil)
	// Output:
	// ready: true
	// pins: 1
	// ready after Close: false
}
