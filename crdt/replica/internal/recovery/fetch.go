package recovery

import (
	"context"
	"crypto/ed25519"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// askRoundsMax limits the rounds in which a recovery asks members, whose answers may name further ones.
const askRoundsMax = 4

// Answers records, for each device that a recovery has asked, whether it has sent all its commits.
type Answers map[commit.Author]bool

// Count returns the number of devices that have answered.
func (a Answers) Count() (n int) {
	for _, answered := range a {
		if answered {
			n++
		}
	}
	return n
}

// AskMembers pulls from the members and keepers that can be reached. One answer is not enough, since it may come from a
// member that was removed or offline, and each answer may name further members.
func (d *Doc) AskMembers(ctx context.Context, signer ed25519.PrivateKey, heard Answers) error {
	for round := 0; round < askRoundsMax && d.members.Station().Online(); round++ {
		// Only a member records the keepers' addresses.
		keepers, err := stored.Query(ctx, d.stored, func(s *stored.State) map[commit.Author][]string { return keep.Addrs(roster.Authority(s.Core)) })
		if err != nil {
			return err
		}
		next := d.members.Mesh().Circle().Neighbours(func(a commit.Author) bool { _, asked := heard[a]; return !asked })
		errs := make([]error, len(next))
		var pulls sync.WaitGroup
		for i, a := range next {
			pulls.Go(func() { errs[i] = d.askMember(ctx, signer, a, roster.AddrInfo(a, keepers[a])) })
		}
		pulls.Wait()
		for i, a := range next {
			heard[a] = errs[i] == nil
			if errs[i] != nil {
				d.set.Log.Debug("catch up before a recovery", "doc", d.id, "member", a, "err", errs[i])
			}
		}
	}
	return ctx.Err()
}

// askMember pulls from one member. The search for it has a timeout, but a pull that makes progress has none.
func (d *Doc) askMember(ctx context.Context, signer ed25519.PrivateKey, device commit.Author, p peer.AddrInfo) error {
	if err := d.members.Mesh().Mesh().Search(ctx, device, p); err != nil {
		return err
	}
	if !redial.Connected(d.members.Station().Host, p.ID) {
		return stream.ErrUnreachable
	}
	x := d.members.Carrier().From(p.ID, signer)
	return retry.Do(ctx, stream.IdleTimeout, station.IsBusy, func() error { _, err := x.Pull(ctx); return err })
}

// Silent returns the other members and keepers that have not answered.
func (a Answers) Silent(members []crdt.Device, me commit.Author) []crdt.Device {
	return slices.DeleteFunc(members, func(m crdt.Device) bool { return a[m.Card.Device] || m.Card.Device == me || m.Role == commit.Recovery })
}
