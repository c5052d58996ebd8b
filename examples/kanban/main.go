// Command kanban is a board shared by two people, one of them offline. Both move the same card to
// different columns; after reconnecting, both see it in the same single column.
//
// The data model ensures that. If columns were lists of cards, a move would be a deletion and an
// insertion, and concurrent moves would duplicate the card. Instead each card stores its column and
// rank in one register. Of concurrent values all replicas pick the same, regardless of clocks. The
// title is a separate register, so a rename does not undo a move.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	dir, err := os.MkdirTemp("", "p2pnode-kanban-")
	if err != nil {
		log.Fatal(err)
	}
	_, err = run(ctx, dir, os.Stdout)
	if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
		log.Fatal(err)
	}
}

// run plays the scenario with Bob's repo in dir, and returns Ann's and Bob's final boards.
func run(ctx context.Context, dir string, out io.Writer) (seen []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	ann, bob := &person{}, &person{repo: dir}
	defer func() { err = errors.Join(err, ann.close(), bob.close()) }()
	if err := begin(ctx, ann, bob); err != nil {
		return nil, err
	}
	text, err := ann.board.Show(ctx)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "Ann and Bob share a board:\n%sBob goes offline.\n", text)
	if err := bob.reopen(ctx, true); err != nil {
		return nil, err
	}
	err = errors.Join(
		bob.board.Title(ctx, "sand", "sand the door twice"),
		bob.board.Move(ctx, "paint", "done", 0),
		bob.board.Move(ctx, "varnish", "doing", 0),
		ann.board.Move(ctx, "paint", "doing", 0),
		ann.board.Move(ctx, "sand", "done", 0),
	)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(out, "He renames sand, and moves paint to done and varnish to doing.")
	fmt.Fprintln(out, "She moves paint to doing, and sand to done. He reconnects.")
	if err := bob.reopen(ctx, false); err != nil {
		return nil, err
	}
	if err := bob.node.Connect(ctx, ann.node.Addrs()[0]); err != nil {
		return nil, err
	}
	// An author's edits arrive in order, so waiting for the last one is enough.
	hers, err := ann.waitFor(ctx, "varnish", "doing")
	if err != nil {
		return nil, err
	}
	his, err := bob.waitFor(ctx, "sand", "done")
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "Ann sees:\n%sBob sees:\n%s", hers, his)
	return []string{hers, his}, nil
}

// begin has Ann create a board, and Bob join.
func begin(ctx context.Context, ann, bob *person) error {
	hers, err := ann.open(ctx, false)
	if err != nil {
		return err
	}
	recovery := replica.NewRecoveryKey() // a real program gives it to the user, to store offline
	if ann.board.doc, err = hers.CreatePrivate(ctx, "board", replica.PrivateOptions{Recovery: recovery.Card()}); err != nil {
		return err
	}
	if err := ann.board.Begin(ctx, "todo", "doing", "done"); err != nil {
		return err
	}
	for i, id := range []string{"sand", "paint", "varnish"} {
		if err := errors.Join(ann.board.Title(ctx, id, id+" the door"), ann.board.Move(ctx, id, "todo", i)); err != nil {
			return err
		}
	}
	ticket, err := ann.board.doc.Share(ctx, commit.Write)
	if err != nil {
		return err
	}
	his, err := bob.open(ctx, false)
	if err != nil {
		return err
	}
	bob.board.doc, err = his.Join(ctx, ticket, "board")
	return err
}

// person is a user with a node.
type person struct {
	repo  string // holds the node's key and documents; "" for memory
	node  *node.Node
	board Board
}

// open starts the node, online or offline, and returns its documents.
func (p *person) open(ctx context.Context, offline bool) (*replica.Replica, error) {
	n, err := node.Open(ctx, node.Options{
		Repo:    p.repo,
		Offline: offline,
		Network: "kanban",
		Listen:  []string{"/ip4/127.0.0.1/tcp/0"},
		NoMDNS:  true,
	})
	if err != nil {
		return nil, err
	}
	p.node = n
	return n.Docs()
}

func (p *person) close() error {
	if p.node == nil {
		return nil
	}
	return p.node.Close()
}

// reopen restarts the node. The board persists.
func (p *person) reopen(ctx context.Context, offline bool) error {
	if err := p.close(); err != nil {
		return err
	}
	docs, err := p.open(ctx, offline)
	if err != nil {
		return err
	}
	p.board.doc, err = docs.Open(ctx, "board")
	return err
}

// waitFor waits until a card is in a column, and returns the board as text.
func (p *person) waitFor(ctx context.Context, id, column string) (string, error) {
	for _, err := range p.board.doc.Watch(ctx) {
		if err != nil {
			return "", err
		}
		cards, err := p.board.Cards(ctx)
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(cards, func(c Card) bool { return c.ID == id && c.Column == column }) {
			return p.board.Show(ctx)
		}
	}
	return "", ctx.Err()
}
