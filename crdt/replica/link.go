package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/docerr"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// The devices of one person share a hidden private document, the index (index.go). Each device gives the others its
// role in the documents that it has, and fetches those that it lacks (follow.go).

const (
	// LinkLife is how long a ticket from [Replica.Link] can be redeemed. It is short, since the ticket gives access to
	// all of a person's private documents.
	LinkLife = 15 * time.Minute
	// linkWaitTime is how long JoinLink waits for the first documents. The rest follow while Run runs.
	linkWaitTime = 30 * time.Second
	// hiddenMax is how many indexes a device keeps. A former one tells a device that was offline where the others went.
	hiddenMax = 8
)

// ErrLinked means that a device is linked to other devices already.
var ErrLinked = docerr.ErrLinked

// links is a replica's part in its person.
type links struct {
	turn lock.Mutex    // held while the link changes, and while documents are shared or fetched
	wake chan struct{} // a token when touched has grown

	mu      sync.Mutex // guards the following
	own     store.Link
	all     map[commit.Author]store.Link // with those of other keys, which a restore brings
	touched map[commit.ID]bool           // private documents that have changed since the last pass
}

func (l *links) open(ctx context.Context, r *Replica) (err error) {
	l.turn, l.wake, l.touched = lock.New(), make(chan struct{}, 1), make(map[commit.ID]bool)
	l.all, err = r.store.Links(ctx)
	l.own = l.all[r.author]
	return err
}

func (l *links) get() store.Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.own
}

// touch notes that a document is new, or has new commits. It does not block.
func (l *links) touch(d *Doc) {
	if !d.private {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.own.Index != (commit.ID{}) {
		l.touched[d.id] = true
		notify.Send(l.wake)
	}
}

// hidden reports whether the document is an index.
func (d *Doc) hidden() bool {
	l := &d.replica.links
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, link := range l.all {
		if slices.Contains(link.Hidden, d.id) {
			return true
		}
	}
	return false
}

// Indexes returns the documents that Docs omits: those in which linked devices list their documents.
func (r *Replica) Indexes() []*Doc {
	return slices.DeleteFunc(r.allDocs(), func(d *Doc) bool { return !d.hidden() })
}

// person returns the label of this device's person; zero for a device that was never linked.
func (r *Replica) person() commit.Person { return r.links.get().Person }

// putLink replaces a device's link. The caller holds the turn of the links.
func (r *Replica) putLink(ctx context.Context, device commit.Author, link store.Link) error {
	if err := r.store.PutLink(context.WithoutCancel(ctx), device, link); err != nil {
		return err
	}
	l := &r.links
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all[device] = link
	l.own = l.all[r.author]
	notify.Send(l.wake)
	return nil
}

// hide makes an index hidden before it is stored, and forgets the oldest one beyond the limit.
func (r *Replica) hide(ctx context.Context, id commit.ID) error {
	link := r.links.get()
	if slices.Contains(link.Hidden, id) {
		return nil
	}
	// Failed attempts to link leave IDs without documents.
	link.Hidden = slices.DeleteFunc(slices.Clone(link.Hidden), func(id commit.ID) bool { return r.byID(id) == nil })
	if len(link.Hidden) >= hiddenMax {
		oldest := slices.IndexFunc(link.Hidden, func(id commit.ID) bool { return id != link.Index })
		if err := r.forgetID(ctx, link.Hidden[oldest]); err != nil {
			return err
		}
		link.Hidden = slices.Delete(link.Hidden, oldest, oldest+1)
	}
	link.Hidden = append(link.Hidden, id)
	return r.putLink(ctx, r.author, link)
}

func (r *Replica) forgetID(ctx context.Context, id commit.ID) error {
	if d := r.byID(id); d != nil {
		return r.forget(ctx, d)
	}
	return nil
}

// adopt makes a hidden document this device's index.
func (r *Replica) adopt(ctx context.Context, index commit.ID, person commit.Person) error {
	link := r.links.get()
	link.Index, link.Person = index, person
	return r.putLink(ctx, r.author, link)
}

// withLinks calls f with the turn of the links, as a call that Close interrupts.
func (r *Replica) withLinks(ctx context.Context, f func(context.Context) error) (err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return err
	}
	defer admitted.End(&err)
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := r.links.turn.Take(ctx); err != nil {
		return err
	}
	defer r.links.turn.Unlock()
	return f(ctx)
}

// Link returns a ticket with which another device of the same person calls [Replica.JoinLink], within [LinkLife]. From
// then on each of the devices gets the other's private documents, present and future ones, with the same role but at
// most Manage. A document in which the person only reads needs a manager's [Doc.AddDevice]. The name, which may be "",
// describes this device to the others.
//
// Any holder of the ticket can become that device.
func (r *Replica) Link(ctx context.Context, name string) (t Ticket, err error) {
	err = r.withLinks(ctx, func(ctx context.Context) error {
		if !r.Online() {
			return ErrOffline
		}
		x, err := r.index(ctx)
		if err == nil && x == nil {
			x, err = r.createIndex(ctx)
		}
		if err == nil {
			err = x.enrol(ctx, name)
		}
		if err == nil {
			t, err = x.doc.sharePrivate(ctx, commit.Manage, LinkLife)
		}
		return err
	})
	if err != nil {
		return Ticket{}, fmt.Errorf("link a device: %w", err)
	}
	return t, nil
}

// createIndex starts the index of a person's first device.
func (r *Replica) createIndex(ctx context.Context) (*index, error) {
	person := r.Card().Person
	d, err := r.newIndex(ctx, func(g crdt.PrivateGenesis) ([]block.Block, crdt.Head, error) {
		b, head, err := crdt.CreatePrivate(r.o.Key, g)
		return []block.Block{b}, head, err
	})
	if err != nil {
		return nil, err
	}
	if _, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Set(keyPerson, person.String()); return nil }); err != nil {
		return nil, err
	}
	if err := r.adopt(ctx, d.id, person); err != nil {
		return nil, err
	}
	return readIndex(ctx, d)
}

// newIndex stores the commits that write makes as a hidden document. Its recovery key is discarded: an index that has
// lost its owner is replaced.
func (r *Replica) newIndex(ctx context.Context, write func(crdt.PrivateGenesis) ([]block.Block, crdt.Head, error)) (*Doc, error) {
	blocks, head, err := write(r.privateGenesis(PrivateOptions{Recovery: NewRecoveryKey().Card()}))
	if err != nil {
		return nil, err
	}
	id, _ := commit.IDOf(blocks[0].Cid())
	if err := r.hide(ctx, id); err != nil {
		return nil, err
	}
	d, _, err := r.ensure(ctx, id, "", store.History{Private: true, Blocks: blocks, Heads: []crdt.Head{head}})
	return d, err
}

// JoinLink redeems a ticket from [Replica.Link]. This device becomes one of the issuer's person: it gets the issuer's
// private documents, and the issuer gets this device's, so the ticket must come from a device of the same user.
// JoinLink waits up to 30 seconds for the documents; the rest follow while Run runs.
//
// The error is [ErrLinked] if this device is linked to others: call Unlink with its own key first.
func (r *Replica) JoinLink(ctx context.Context, t Ticket, name string) error {
	var d *Doc
	err := r.withLinks(ctx, func(ctx context.Context) (err error) {
		d, err = r.joinLink(ctx, t.clone(), name)
		return err
	})
	if err != nil {
		return fmt.Errorf("link this device: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, linkWaitTime)
	defer cancel()
	for _, err := range d.Watch(ctx) {
		if _, served, _ := d.Get(ctx, keyDevices, r.author.String(), keyServed); served || err != nil {
			break
		}
	}
	// The device is linked, and Run repeats whatever fails here.
	_ = r.withLinks(ctx, new(follower{replica: r}).pass)
	d.syncBriefly(ctx)
	return nil
}

func (r *Replica) joinLink(ctx context.Context, t Ticket, name string) (*Doc, error) {
	switch {
	case !t.Link || !t.Encrypted || t.Secret == nil || t.Peer.ID == "":
		return nil, fmt.Errorf("%w that links devices: get one from the other device (device link, Replica.Link)", ErrTicket)
	case !r.Online():
		return nil, ErrOffline
	case t.Peer.ID == r.o.Host.ID():
		return nil, fmt.Errorf("%w for this device, which issued it: use it on the other one", ErrTicket)
	}
	if d := r.byID(t.Doc); d != nil && d.IsKeeper() {
		return nil, fmt.Errorf("%w for this device, which is a keeper of the issuer's documents: remove it from them first (doc keeper rm)", ErrTicket)
	} else if d != nil && !d.hidden() {
		return nil, fmt.Errorf("%w that links devices: it names an ordinary document", ErrTicket)
	}
	old, err := r.index(ctx)
	if err != nil {
		return nil, err
	}
	if old != nil && old.doc.id != t.Doc && len(old.linked()) > 1 {
		return nil, fmt.Errorf("%w to other devices; unlink it first: p2pnode device unlink %s", ErrLinked, r.author)
	}
	if err := r.hide(ctx, t.Doc); err != nil {
		return nil, err
	}
	d, err := r.joinPrivate(ctx, t, "")
	if err != nil {
		return nil, err
	}
	x, err := readIndex(ctx, d)
	if err != nil {
		return nil, err
	}
	if x.person == (commit.Person{}) {
		return nil, fmt.Errorf("%w that links devices: its document names no person", ErrTicket)
	}
	if err := x.enrol(ctx, name); err != nil {
		return nil, err
	}
	return d, r.adopt(ctx, d.id, x.person)
}

// LinkedDevice is one of a person's devices.
type LinkedDevice struct {
	Device commit.Author
	Name   string // chosen by the device
}

// Linked returns the devices of this device's person, itself included, sorted by key.
func (r *Replica) Linked(ctx context.Context) ([]LinkedDevice, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	x, err := r.index(ctx)
	if err != nil {
		return nil, fmt.Errorf("list linked devices: %w", err)
	}
	if x == nil {
		return []LinkedDevice{{Device: r.author}}, nil
	}
	var list []LinkedDevice
	for _, m := range x.linked() {
		list = append(list, LinkedDevice{m.Card.Device, x.content.at(keyDevices, m.Card.Device.String()).text(keyName)})
	}
	return list, nil
}

// leaveLink ends this device's link. It takes a new person, since the old one may be named after its key and stays
// with the other devices.
func (r *Replica) leaveLink(ctx context.Context) error {
	link := r.links.get()
	link.Index = commit.ID{}
	rand.Read(link.Person[:]) // it never fails
	err := r.putLink(ctx, r.author, link)
	for _, id := range link.Hidden {
		if err == nil {
			err = r.forgetID(ctx, id)
		}
	}
	return err
}

// RestoreLinks copies the person and the indexes of another replica, such as that of a backup. They apply whenever
// this replica is opened with that one's key. A link that this replica has for the key stays.
func (r *Replica) RestoreLinks(ctx context.Context, from *Replica) error {
	err := r.withLinks(ctx, func(ctx context.Context) error {
		if err := from.alive(); err != nil {
			return err
		}
		theirs, err := from.store.Links(ctx)
		if err != nil {
			return err
		}
		ours, err := r.store.Links(ctx)
		if err != nil {
			return err
		}
		maps.Copy(theirs, ours)
		for device, link := range theirs {
			if err := r.putLink(ctx, device, link); err != nil {
				return err
			}
			for _, id := range link.Hidden {
				if d := from.byID(id); d != nil {
					if _, err := r.Restore(ctx, d, RestoreOptions{}); err != nil && !errors.Is(err, ErrEmpty) {
						return err
					}
				}
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("restore linked devices: %w", err)
	}
	return nil
}
