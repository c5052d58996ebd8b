// Package confirm stops a device from writing for members whom its user may take for removed: after a restore, and after
// one of its own removals, or a lost device's, has become void. docs/protocols/private-format.md has the rules.
//
// Read confirm.go first. void.go finds the void removals, and set.go stores the confirmations and asks the members.
//
// Invariant: the disk never has a document as confirmed that the memory has not, so a crash can only ask again.
package confirm

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// ErrUnconfirmed means that a document takes no edits until its members are confirmed.
var ErrUnconfirmed = errors.New("the document is read-only until its members are confirmed")

// State says why a document is unconfirmed.
// replica.Unconfirmed documents it.
type State struct {
	Restored     bool
	Awaited      []commit.Author
	VoidRemovals []commit.Author
}

// Doc is the confirmation of one private document. It outlasts the document's eviction, and is safe for concurrent use.
type Doc struct {
	all       *Set
	stored    *stored.Doc
	members   *membersync.Doc
	onRelease func()

	// The Set's mu guards the following. They are as of so many amendments; with 0 they are unknown.
	amendments int
	others     roster.List // the keepers, and the other members' devices
	isKeeper   bool
	void       []voidRemoval
}

// NewDoc returns the confirmation of a document. onRelease is called, without any lock, when it may take edits again.
func (x *Set) NewDoc(doc *stored.Doc, members *membersync.Doc, onRelease func()) *Doc {
	return &Doc{all: x, stored: doc, members: members, onRelease: onRelease}
}

// Review looks at the members, if they have changed. The document is locked.
func (d *Doc) Review(core *crdt.Doc) {
	x := d.all
	x.mu.Lock()
	isKnown, wasHeld := d.amendments == core.AmendmentCount(), d.isHeld()
	x.mu.Unlock()
	if isKnown {
		return
	}

	self, members := x.set.Author, roster.Of(core)
	own, _ := members.Find(self)
	void := append(voidRemovals(roster.Authority(core), members, self), lostRemovals(core, self)...)

	x.mu.Lock()
	defer x.mu.Unlock()
	d.amendments, d.void, d.isKeeper = core.AmendmentCount(), void, own.Keeper
	d.others = members.Filter(func(m crdt.Device) bool { return m.Card.Device != self && m.Role < commit.Recovery })
	d.settle(wasHeld)
}

// Waive takes the place of Review for a document that needs no confirmation of its own.
func (d *Doc) Waive() {
	x, id := d.all, d.stored.ID()
	x.mu.Lock()
	defer x.mu.Unlock()
	d.void = nil
	if x.records[id].Restored {
		delete(x.records, id)
		x.saveSoon(id)
	}
}

// NotePulled hears that a peer has sent all the commits that this device lacked.
func (d *Doc) NotePulled(from peer.ID) {
	x, id := d.all, d.stored.ID()
	x.mu.Lock()
	defer x.mu.Unlock()
	record := x.records[id]
	if !record.Restored {
		return
	}
	device, _ := roster.Device(from) // the zero Author is no member
	if !d.others.Has(device) || slices.Contains(record.Pulled, device.String()) {
		return
	}
	record.Pulled = append(slices.Clip(record.Pulled), device.String())
	x.records[id] = record
	x.saveSoon(id)
	d.settle(true)
}

// settle ends a restore if no member is awaited any more, and tells of a release. The Set's mu is held.
func (d *Doc) settle(wasHeld bool) {
	x, id := d.all, d.stored.ID()
	record := x.records[id]
	hasAnswered := func(m crdt.Device) bool { return m.Keeper && slices.Contains(record.Pulled, m.Card.Device.String()) }
	isCurrent := d.isKeeper || len(d.awaited()) == 0 || slices.ContainsFunc(d.others, hasAnswered)
	if record.Restored && isCurrent && d.amendments > 0 {
		x.records[id] = store.Confirmation{Accepted: record.Accepted}
		x.saveSoon(id)
	}
	if wasHeld && !d.isHeld() {
		x.set.Spawn(d.onRelease)
	}
}

// awaited returns the members' devices that have not sent their commits since the restore. The Set's mu is held.
func (d *Doc) awaited() (devices []commit.Author) {
	pulled := d.all.records[d.stored.ID()].Pulled
	for _, m := range d.others {
		if !m.Keeper && !slices.Contains(pulled, m.Card.Device.String()) {
			devices = append(devices, m.Card.Device)
		}
	}
	return devices
}

// state returns the present state. The Set's mu is held.
func (d *Doc) state() (s State) {
	record := d.all.records[d.stored.ID()]
	if record.Restored {
		s.Restored, s.Awaited = true, d.awaited()
	}
	for _, v := range d.void {
		if !slices.Contains(record.Accepted, v.amendment.String()) && !slices.Contains(s.VoidRemovals, v.device) {
			s.VoidRemovals = append(s.VoidRemovals, v.device)
		}
	}
	return s
}

func (d *Doc) isHeld() bool {
	s := d.state()
	return s.Restored || len(s.VoidRemovals) > 0
}

// State returns the state as of the last Review. It loads only a restored document that has had none.
func (d *Doc) State(ctx context.Context) (State, error) {
	x := d.all
	x.mu.Lock()
	isDue := d.amendments == 0 && x.records[d.stored.ID()].Restored
	x.mu.Unlock()
	if isDue {
		if err := d.stored.Touch(ctx); err != nil {
			return State{}, err
		}
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	return d.state(), nil
}

// Check returns why the document must neither be edited nor hand out keys, as of the last Review, or nil.
func (d *Doc) Check() error {
	d.all.mu.Lock()
	s := d.state()
	d.all.mu.Unlock()

	switch {
	case len(s.VoidRemovals) > 0:
		return fmt.Errorf("%w: the removal of %s is void after a concurrent change of members, so that device would read the edit; "+
			"ask a higher role to repeat the removal, after a recovery with doc reapply, or accept the member: %s", ErrUnconfirmed, s.VoidRemovals[0], d.command())
	case s.Restored:
		return fmt.Errorf("%w: it was restored, and may list a member who has been removed since; "+
			"sync with a keeper or all other members, or check the members and run: %s", ErrUnconfirmed, d.command())
	}
	return nil
}

func (d *Doc) command() string { return "p2pnode doc confirm " + d.stored.ID().String() }

// AskMembers syncs a restored document with the members that answer in time.
func (d *Doc) AskMembers(ctx context.Context) {
	if s, _ := d.State(ctx); s.Restored {
		d.members.SyncBriefly(ctx)
	}
}

// Confirm accepts the present members, and returns the state that this ends.
func (d *Doc) Confirm(ctx context.Context) (State, error) {
	if err := d.stored.Touch(ctx); err != nil {
		return State{}, err
	}

	x, id := d.all, d.stored.ID()
	x.mu.Lock()
	was, wasHeld := d.state(), d.isHeld()
	var record store.Confirmation
	for _, v := range d.void {
		record.Accepted = append(record.Accepted, v.amendment.String())
	}
	x.records[id] = record
	x.mu.Unlock()

	err := x.save(ctx, id)
	if wasHeld {
		d.onRelease()
	}
	return was, err
}
