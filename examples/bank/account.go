package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// ErrFunds means that a withdrawal exceeds the balance known to this node.
var ErrFunds = errors.New("insufficient funds")

// Account is a document with a counter "balance" and a map "reversed" from the entry IDs of
// reversed withdrawals to their amounts. It is not safe for concurrent use.
type Account struct {
	docs *replica.Replica
	doc  *replica.Doc
}

// Deposit adds to the account.
func (a Account) Deposit(ctx context.Context, amount int64) error {
	_, err := a.doc.Update(ctx, func(tx *crdt.Tx) error { tx.Counter("balance").Add(amount); return nil })
	return err
}

// Withdraw subtracts from the account, or returns ErrFunds. It checks only the local balance.
func (a Account) Withdraw(ctx context.Context, amount int64) error {
	have, err := a.Balance(ctx)
	if err != nil {
		return err
	}
	if have < amount {
		return fmt.Errorf("withdraw %d of %d: %w", amount, have, ErrFunds)
	}
	return a.Deposit(ctx, -amount)
}

// Balance returns the current balance.
func (a Account) Balance(ctx context.Context) (int64, error) {
	view, err := a.doc.View(ctx)
	balance, _ := view["balance"].(int64)
	reversed, _ := view["reversed"].(map[string]any)
	for _, v := range reversed {
		amount, _ := v.(int64)
		balance += amount
	}
	return balance, err
}

// BalanceAt returns the balance at a version from doc.Heads.
func (a Account) BalanceAt(ctx context.Context, version []commit.ID) (int64, error) {
	log, err := a.Log(ctx, version)
	balance, reversed := int64(0), make(map[string]bool)
	for _, e := range log {
		if e.Reverses == "" || !reversed[e.Reverses] {
			balance += e.Amount
		}
		reversed[e.Reverses] = true // a repeated reversal changes nothing
	}
	return balance, err
}

// Settle reverses each withdrawal that overdraws the account in log order. It is idempotent, but
// concurrent calls with different logs could reverse too much, so only the bank should call it.
func (a Account) Settle(ctx context.Context) error {
	version, err := a.doc.Heads(ctx)
	if err != nil {
		return err
	}
	log, err := a.Log(ctx, version)
	if err != nil {
		return err
	}
	reversed := make(map[string]bool)
	for _, e := range log {
		reversed[e.Reverses] = true
	}
	have, bounced := int64(0), make(map[string]int64)
	for _, e := range log {
		switch {
		case e.Reverses != "" || reversed[e.ID]: // a reversal and its withdrawal cancel out
		case have+e.Amount < 0:
			bounced[e.ID] = -e.Amount
		default:
			have += e.Amount
		}
	}
	_, err = a.doc.Update(ctx, func(tx *crdt.Tx) error {
		for id, amount := range bounced {
			tx.Map("reversed").Set(id, amount)
		}
		return nil
	})
	return err
}
