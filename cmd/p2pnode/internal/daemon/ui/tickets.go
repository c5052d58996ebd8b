package ui

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// tickets shows any ticket again. The control API has only the newest of each share.
type tickets struct{ node *node.Node }

func (t tickets) show(ctx context.Context, in struct{ Share, ID string }) (control.Ticket, error) {
	root, err := cid.Decode(in.Share)
	if err != nil {
		return control.Ticket{}, err
	}
	text, err := adapter.Of(t.node).TicketWithID(ctx, root, in.ID)
	if err != nil {
		return control.Ticket{}, err
	}
	return control.Ticket{Ticket: text, Route: control.Route(t.node.TicketRoute(text))}, nil
}
