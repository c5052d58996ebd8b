package app

import (
	"context"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Errors of keepers. A wait that a keeper has held up matches one of them.
var (
	// ErrQuota means that a keeper's quota is full.
	ErrQuota = replica.ErrQuota
	// ErrNotServed means that a keeper's operator does not allow a document.
	ErrNotServed = replica.ErrNotServed
	// ErrKeeperFailed means that a keeper cannot store a document, as on a full disk.
	ErrKeeperFailed = replica.ErrKeeperFailed
)

// Peer says how sync goes with another device of a member, or with a keeper.
type Peer struct {
	Device string
	Member string // the ID of its [Member], or "" for a keeper
	Name   string // of that member, or ""
	Keeper bool
	// Online means that it has just answered.
	Online bool
	// LastContact is when it last answered, or zero. That outlasts a restart; a crash loses up to ten minutes.
	LastContact time.Time `json:",omitzero"`
	// Behind is the number of documents here whose latest version it is not known to have. A workspace's list counts as
	// one. A device that is not Online may have got them from others since.
	Behind int
	// Problem is the last error that still holds, or nil.
	Problem *Problem `json:",omitempty"`
}

// Problem is why sync with a device fails. It has a [Cause], a Message and a Remedy in English, and the Time at which it
// last occurred.
type Problem = replica.Problem

// Cause is the kind of a [Problem]. It is one word.
type Cause = replica.Cause

// The causes.
const (
	CauseUnreachable = replica.CauseUnreachable // the last dial has failed, as it does for any device that is off
	CauseSilent      = replica.CauseSilent      // it is connected and does not answer, as when its sync is off
	CauseFull        = replica.CauseFull        // a keeper's quota is full
	CauseRefused     = replica.CauseRefused     // a keeper refuses a document for another reason
	CauseFailed      = replica.CauseFailed      // a document could not be fetched from it
)

// Peers returns the other devices, keepers first. It asks the connected ones for up to three seconds, and dials none. Unlike
// [Workspace.Status] it neither loads the documents nor waits for a delivery, so a line of status can call it every few seconds.
func (w *Workspace) Peers(ctx context.Context) ([]Peer, error) {
	return w.index.namePeers(ctx, w.space.Peers)
}

// CatchUp waits until this device has all that its reachable members and keepers had when it asked them: the list, every
// document and every edit, but no attachments. Call it after a join or a start, before a step that needs the latest
// state. It dials the absent ones for up to eight seconds.
//
// It fails with [ErrOffline], and with [ErrUnreachable] if nobody answers or a version does not arrive. It returns nil at
// once if the workspace has no other device. [Workspace.Pending] lists the documents that no reachable device has.
func (w *Workspace) CatchUp(ctx context.Context) error { return w.space.CatchUp(ctx) }

// namePeers adds their members to the devices that ask returns.
func (d *Doc[T]) namePeers(ctx context.Context, ask func(context.Context) ([]replica.Peer, error)) (peers []Peer, _ error) {
	list, err := ask(ctx)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	members, err := d.Members(ctx)
	if err != nil {
		return nil, err
	}

	for _, x := range list {
		p := Peer{Device: x.Device.String(), Keeper: x.Keeper, Online: x.Online, LastContact: x.LastContact, Behind: x.Behind, Problem: x.Problem}
		if i := slices.IndexFunc(members, func(m Member) bool { return slices.Contains(m.Devices, p.Device) }); i >= 0 {
			p.Member, p.Name = members[i].ID, members[i].Name
		}
		peers = append(peers, p)
	}
	return peers, nil
}
