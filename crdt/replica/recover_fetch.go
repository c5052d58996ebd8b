package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recoverylist"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// askRoundsMax limits the rounds in which a recovery or a catch-up asks members, whose answers may name further ones.
const askRoundsMax = 4

// answers records, for each device that a recovery has asked, whether it has sent all its commits.
type answers map[commit.Author]bool

// fetchAs returns the document after pulling from its members with the recovery key. It must be complete, since a
// removal voids the commits that it has not seen.
func (r *Replica) fetchAs(ctx context.Context, key RecoveryKey, o RecoverOptions, heard answers) (*privateDoc, error) {
	d, signer := r.byID(o.Doc), key.signing()
	switch {
	case o.Doc == commit.ID{}, d == nil && len(o.From) == 0:
		return nil, fmt.Errorf("%w: name a member or keeper that has it, or import an export first", ErrUnknown)
	case len(o.From) == 0:
		p, ok := d.asPrivate()
		if !ok {
			return nil, cmp.Or(ctx.Err(), errNoRecoveryKey)
		}
		return p, p.askMembers(ctx, signer, heard)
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

		if d.place.space.Load() != nil && !d.IsWorkspace() {
			return fmt.Errorf("%w: recover the workspace by its own ID", ErrInWorkspace)
		}
		if err := d.askMembers(ctx, signer, heard); err != nil || heard.count() > 0 {
			return err
		}
		if isNew {
			return errors.Join(failures...)
		}
		return fmt.Errorf("%w; to recover from the local copy alone, name no peer", errors.Join(failures...))
	})
}

func (a answers) count() (n int) {
	for _, answered := range a {
		if answered {
			n++
		}
	}
	return n
}

// askMembers pulls from the members and keepers that can be reached. One answer is not enough, since it may come from a
// member that was removed or offline, and each answer may name further members.
func (d *privateDoc) askMembers(ctx context.Context, signer ed25519.PrivateKey, heard answers) error {
	r := d.replica
	for round := 0; round < askRoundsMax && r.station.Online(); round++ {
		// Only a member records the keepers' addresses.
		keepers, err := stored.Query(ctx, &d.stored, func(s *stored.State) map[commit.Author][]string { return keep.Addrs(s.Core.Amendments()) })
		if err != nil {
			return err
		}
		next := d.mesh.Circle().Neighbours(func(a commit.Author) bool { _, asked := heard[a]; return !asked })
		errs := make([]error, len(next))
		var pulls sync.WaitGroup
		for i, a := range next {
			pulls.Go(func() { errs[i] = d.askMember(ctx, signer, a, roster.AddrInfo(a, keepers[a])) })
		}
		pulls.Wait()
		for i, a := range next {
			heard[a] = errs[i] == nil
			if errs[i] != nil {
				r.log.Debug("catch up before a recovery", "doc", d.id, "member", a, "err", errs[i])
			}
		}
	}
	return ctx.Err()
}

// askMember pulls from one member. The search for it has a timeout, but a pull that makes progress has none.
func (d *privateDoc) askMember(ctx context.Context, signer ed25519.PrivateKey, device commit.Author, p peer.AddrInfo) error {
	r := d.replica
	if err := r.mesh.Search(ctx, device, p); err != nil {
		return err
	}
	if !redial.Connected(r.o.Host, p.ID) {
		return ErrUnreachable
	}
	x := d.carrier.From(p.ID, signer)
	return retry.Do(ctx, stream.IdleTimeout, station.IsBusy, func() error { _, err := x.Pull(ctx); return err })
}

// silent returns the other members and keepers that have not answered.
func (a answers) silent(members []crdt.Device, me commit.Author) []crdt.Device {
	return slices.DeleteFunc(members, func(m crdt.Device) bool { return a[m.Card.Device] || m.Card.Device == me || m.Role == commit.Recovery })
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
				return &StatusError{from.ID, status}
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
