package carrier

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// notePull records how a pull of a private document has ended. It leaves out the failures that are part of normal sync,
// and those of the connection, which the next dial or comparison records.
func (x Source) notePull(ctx context.Context, err error) {
	d := x.doc
	device, notMember := roster.Device(x.from)
	if notMember != nil || !d.stored.Private() {
		return
	}
	if err == nil {
		d.station.Contacts.Pulled(device, d.stored.ID())
		return
	}

	_, isOwnQuota := errors.AsType[keeper.Refusal](err)
	isNormal := ctx.Err() != nil || d.stored.Alive() != nil || station.IsBusy(err) || station.IsDenied(err) || isOwnQuota
	isCut := !d.station.Online() || errors.Is(err, network.ErrReset) || !redial.Connected(d.station.Host, x.from)
	if !isNormal && !isCut {
		d.station.Contacts.PullFailed(device, d.stored.ID(), err)
	}
}
