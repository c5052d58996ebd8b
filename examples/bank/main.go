// Command bank is an event-sourced account shared by two people. The document's history is the log
// of deposits and withdrawals, with authors and times. Current and past balances are derived from
// it.
//
// Every entry is authentic and counted exactly once, and replicas with the same entries have the
// same balance. But the balance can go negative: during a partition, two people can each withdraw
// the same money. All replicas see the overdraft afterwards, and here the bank reverses the later
// withdrawal in the log. No merge can prevent an overdraft: that takes a coordinator, or dividing
// the money in advance (escrow).
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/node"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	dir, err := os.MkdirTemp("", "p2pnode-bank-")
	if err != nil {
		log.Fatal(err)
	}
	err = run(ctx, dir, os.Stdout)
	if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
		log.Fatal(err)
	}
}

// run plays the scenario with repos in dir.
func run(ctx context.Context, dir string, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	ann, bob := &person{repo: filepath.Join(dir, "ann")}, &person{repo: filepath.Join(dir, "bob")}
	defer func() { err = errors.Join(err, ann.close(), bob.close()) }()
	before, err := begin(ctx, ann, bob)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "Ann deposits 100, and Bob withdraws 30.")
	fmt.Fprintln(out, "Bob tries to withdraw 500:", bob.account.Withdraw(ctx, 500))

	if err := overdraw(ctx, ann, bob); err != nil {
		return err
	}
	fmt.Fprintln(out, "Bob goes offline. He withdraws 50, and so does Ann. After reconnecting, both see:")
	if err := ann.account.Audit(ctx, out); err != nil {
		return err
	}
	if err := ann.account.Settle(ctx); err != nil {
		return err
	}
	if err := bob.waitFor(ctx, 20); err != nil {
		return err
	}
	fmt.Fprintln(out, "Ann, who runs the bank, reverses the withdrawal that overdrew the account. Bob sees:")
	if err := bob.account.Audit(ctx, out); err != nil {
		return err
	}
	was, err := bob.account.BalanceAt(ctx, before)
	fmt.Fprintln(out, "Before Bob's first withdrawal the balance was", was)
	return err
}

// begin has Ann open the account with 100, and Bob join and withdraw 30. It returns the version
// before the withdrawal.
func begin(ctx context.Context, ann, bob *person) (before []commit.ID, err error) {
	if err := errors.Join(ann.open(ctx, false), bob.open(ctx, false)); err != nil {
		return nil, err
	}
	// Log reads the operations of raw commits, which needs a public document: a private document encrypts them.
	if ann.account.doc, err = ann.account.docs.CreatePublic(ctx, "account"); err != nil {
		return nil, err
	}
	if err := ann.account.Deposit(ctx, 100); err != nil {
		return nil, err
	}
	ticket, err := ann.account.doc.Share(ctx, commit.Write)
	if err != nil {
		return nil, err
	}
	if bob.account.doc, err = bob.account.docs.Join(ctx, ticket, "account"); err != nil {
		return nil, err
	}
	if before, err = bob.account.doc.Heads(ctx); err != nil {
		return nil, err
	}
	return before, errors.Join(bob.account.Withdraw(ctx, 30), ann.waitFor(ctx, 70))
}

// overdraw has both withdraw 50 of 70 during a partition, then reconnect.
func overdraw(ctx context.Context, ann, bob *person) error {
	if err := bob.reopen(ctx, true); err != nil {
		return err
	}
	if err := errors.Join(ann.account.Withdraw(ctx, 50), bob.account.Withdraw(ctx, 50)); err != nil {
		return err
	}
	if err := bob.reopen(ctx, false); err != nil {
		return err
	}
	if err := bob.node.Connect(ctx, ann.node.Addrs()[0]); err != nil {
		return err
	}
	return errors.Join(ann.waitFor(ctx, -30), bob.waitFor(ctx, -30))
}

// person is a user with a node.
type person struct {
	repo    string // holds the node's key and documents
	node    *node.Node
	account Account
}

// open starts the node, online or offline.
func (p *person) open(ctx context.Context, offline bool) error {
	n, err := node.Open(ctx, node.Options{
		Repo:    p.repo,
		Offline: offline,
		Network: "bank",
		Listen:  []string{"/ip4/127.0.0.1/tcp/0"},
		NoMDNS:  true,
	})
	if err != nil {
		return err
	}
	p.node = n
	p.account.docs, err = n.Docs()
	return err
}

func (p *person) close() error {
	if p.node == nil {
		return nil
	}
	return p.node.Close()
}

// reopen restarts the node. The account persists.
func (p *person) reopen(ctx context.Context, offline bool) error {
	if err := errors.Join(p.close(), p.open(ctx, offline)); err != nil {
		return err
	}
	doc, err := p.account.docs.Open(ctx, "account")
	p.account.doc = doc
	return err
}

// waitFor waits until the log has the given balance. Balance would not do: it shows an entry
// before that is on disk, and so before Audit and Settle see it.
func (p *person) waitFor(ctx context.Context, balance int64) error {
	have := int64(0)
	for _, err := range p.account.doc.Watch(ctx) {
		if err != nil {
			return err
		}
		version, err := p.account.doc.Heads(ctx)
		if err != nil {
			return err
		}
		have, err = p.account.BalanceAt(ctx, version)
		if err != nil || have == balance {
			return err
		}
	}
	return fmt.Errorf("wait for a balance of %d, it is %d: %w", balance, have, ctx.Err())
}
