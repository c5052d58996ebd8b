package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recovery"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recoverylist"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// fetchAs returns the document after pulling from its members with the recovery key. It must be complete, since a
// removal voids the commits that it has not seen.
func (r *Replica) fetchAs(ctx context.Context, key RecoveryKey, o RecoverOptions, heard recovery.Answers) (*privateDoc, error) {
	d, signer := r.byID(o.Doc), key.signing()
	switch {
	case o.Doc == commit.ID{}, d == nil && len(o.From) == 0:
		return nil, fmt.Errorf("%w: name a member or keeper that has it, or import an export first", ErrUnknown)
	case len(o.From) == 0:
		p, ok := d.asPrivate()
		if !ok {
			return nil, cmp.Or(ctx.Err(), errNoRecoveryKey)
		}
		return p, p.place.Recovery().AskMembers(ctx, signer, heard)
	case !r.station.Online():
		return nil, ErrOffline
	}

	// Pull from the named peers, and then from the members that the document lists. Failures matter only if no peer has
	// answered.
	return r.obtain(ctx, o.Doc, o.Name, func(d *privateDoc, isNew bool) error {
		var failures []error
		for _, p := range o.From {
			err := r.station.WithPeer(ctx, clonePeer(p), func() error { return d.carrier.Fetch(ctx, signer, clonePeer(p)) })
			if carrier.IsRefusal(err) {
				err = fmt.Errorf("%w, or the peer lacks the document: %w", ErrRecoveryKey, err)
			}
			if device, _ := roster.Device(p.ID); err == nil {
				heard[device] = true
			}
			failures = append(failures, err)
		}

		if d.place.IsPage() {
			return fmt.Errorf("%w: recover the workspace by its own ID", ErrInWorkspace)
		}
		if err := d.place.Recovery().AskMembers(ctx, signer, heard); err != nil || heard.Count() > 0 {
			return err
		}
		if isNew {
			return errors.Join(failures...)
		}
		return fmt.Errorf("%w; to recover from the local copy alone, name no peer", errors.Join(failures...))
	})
}

// ListRecoverable asks a member or keeper which of its private documents have this recovery key, and returns their IDs
// for [Replica.Recover]. A workspace stands for its documents.
func (r *Replica) ListRecoverable(ctx context.Context, key RecoveryKey, from peer.AddrInfo) (ids []commit.ID, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer admitted.End(&err)
	if !r.station.Online() {
		err = ErrOffline
	} else {
		once := func() (err error) {
			var status wire.Status
			ids, status, err = recoverylist.Request(ctx, r.o.Host, key.signing(), from.ID)
			if err == nil && status != wire.OK {
				return r.station.Refusal(from.ID, status)
			}
			return err
		}
		request := func() error { return redial.Across(ctx, r.o.Host, from.ID, once) }
		err = r.station.WithPeer(ctx, clonePeer(from), func() error { return retry.Do(ctx, stream.IdleTimeout, station.IsBusy, request) })
	}
	if err != nil {
		return nil, fmt.Errorf("list the documents of a recovery key at %s: %w", from.ID, err)
	}
	return ids, nil
}
