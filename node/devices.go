package node

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// LinkOptions are the terms of a ticket that links a device.
type LinkOptions struct {
	// Name describes this device to the others; "" keeps its name.
	Name string
	// Internet makes the devices meet through the public IPFS network, like ShareOptions.Internet.
	Internet bool
}

// Link issues a ticket that links another device of the same person. Unlike replica.Replica.Link, it includes the
// network and waits for the node's addresses, as ShareDoc does.
func (n *Node) Link(ctx context.Context, o LinkOptions) (t replica.Ticket, err error) {
	err = n.withDocs(ctx, "link a device", func(ctx context.Context, docs *replica.Replica) (err error) {
		if t, err = docs.Link(ctx, o.Name); err != nil {
			return err
		}
		t, err = n.issue(ctx, t.Doc, o.Internet, func() (replica.Ticket, error) { return t, nil })
		return err
	})
	return t, err
}

// JoinLink redeems a ticket from Link, like replica.Replica.JoinLink. It finds the issuer as JoinDoc does.
func (n *Node) JoinLink(ctx context.Context, t replica.Ticket, name string) error {
	return n.withDocs(ctx, "link this device", func(ctx context.Context, docs *replica.Replica) error {
		return n.redeem(ctx, docs, t, func() error { return docs.JoinLink(ctx, t, name) })
	})
}

// RecoverDoc is replica.Replica.Recover, and admits the peers that o names as Connect does.
func (n *Node) RecoverDoc(ctx context.Context, key replica.RecoveryKey, o replica.RecoverOptions) (d *replica.Doc, removal replica.Removal, err error) {
	err = n.withDocs(ctx, "recover document", func(ctx context.Context, docs *replica.Replica) (err error) {
		n.meetMembers(o.From, false)
		d, removal, err = docs.Recover(ctx, key, o)
		return err
	})
	return d, removal, err
}

// withDocs calls f as a call that Close interrupts.
func (n *Node) withDocs(ctx context.Context, what string, f func(context.Context, *replica.Replica) error) error {
	return n.admit(ctx, what, func(ctx context.Context) error {
		docs, err := n.Docs()
		if err != nil {
			return err
		}
		return f(ctx, docs)
	})
}
