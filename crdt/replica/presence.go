package replica

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/presence"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

const (
	// PresenceLife is how long a session lasts after SetPresence: 12 s. It survives one missed renewal of 5 s, and a
	// silent session is gone at every member within 15 s.
	PresenceLife = wire.PresenceLife
	// PresenceSizeMax is the size of a session's state in bytes: 4 KiB.
	PresenceSizeMax = wire.StateSizeMax
)

// ErrPresenceLimit means that a state, a session's name or the number of sessions exceeds a limit of SetPresence.
var ErrPresenceLimit = presence.ErrLimit

// Presence is the state of one session of a member, such as a browser tab with its cursor.
type Presence struct {
	Device  commit.Author
	Person  commit.Person
	Session string // unique for its device
	State   []byte
	Local   bool // the session is this device's
}

func (p Presence) equal(q Presence) bool {
	return p.Device == q.Device && p.Person == q.Person && p.Session == q.Session && bytes.Equal(p.State, q.State)
}

// SetPresence publishes the state of one session of this device to the members of a private document. A nil state ends
// the session. Otherwise it lapses after [PresenceLife]: set it again about every 5 s. Readers may publish too. States
// are signed, never stored, and not sent to keepers. While the replica is offline they are only local.
//
// SetPresence does not wait for the network. Members get up to 20 states a second, and always the last one. A device has
// up to 16 sessions in a document, with names of up to 64 bytes, and states of up to [PresenceSizeMax] each and 14 KiB
// together; beyond that the error is [ErrPresenceLimit]. It is [crdt.ErrVersion] for a document that is not private, and
// [crdt.ErrRole] for a keeper or a removed device.
func (d *Doc) SetPresence(ctx context.Context, session string, state []byte) error {
	p, err := d.forPresence(ctx)
	if err == nil && state != nil {
		err = p.checkReader(ctx)
	}
	if err == nil {
		err = p.mesh.SetPresence(session, state)
	}
	if err != nil {
		return fmt.Errorf("set presence in %s: %w", d.id, err)
	}
	return nil
}

// forPresence returns the document if it is open and has presence.
func (d *Doc) forPresence(ctx context.Context) (*privateDoc, error) {
	if err := d.stored.Alive(); err != nil {
		return nil, err
	}
	p, ok := d.asPrivate()
	if !ok {
		return nil, fmt.Errorf("only a private document has presence: %w", crdt.ErrVersion)
	}
	return p, ctx.Err()
}

// checkReader checks that this device is a member with a key.
func (d *privateDoc) checkReader(ctx context.Context) error {
	members, err := d.stored.Devices(ctx)
	if err != nil {
		return err
	}
	if me, ok := roster.List(members).Find(d.replica.author); !ok || me.Keeper {
		return fmt.Errorf("this device is not a member that reads the document: %w", crdt.ErrRole)
	}
	return d.stored.CheckRemoved()
}

// Presences yields all sessions that are present in a private document, this device's too, sorted by device and session:
// at once, and after every change until ctx ends. A renewal with the same state is no change, and a slow consumer gets
// only the latest set. While the replica is offline the set has only local sessions. The iteration ends with [ErrClosed]
// after Close, and [ErrUnknown] after Forget.
func (d *Doc) Presences(ctx context.Context) iter.Seq2[[]Presence, error] {
	return func(yield func([]Presence, error) bool) {
		p, err := d.forPresence(ctx)
		if err == nil {
			err = p.watchPresence(ctx, yield)
		}
		if err != nil && ctx.Err() == nil {
			yield(nil, fmt.Errorf("watch presence in %s: %w", d.id, err))
		}
	}
}

func (d *privateDoc) watchPresence(ctx context.Context, yield func([]Presence, error) bool) error {
	if d.stored.InUpdate() {
		return ErrInUpdate
	}

	var last []Presence
	var persons personsOf
	for first := true; ctx.Err() == nil; first = false {
		if err := persons.update(ctx, d); err != nil {
			return err
		}
		entries, stepped := d.mesh.Presences()
		list := persons.name(entries, d.replica.author)

		// last keeps the original, so a consumer that changes its list cannot affect the comparison.
		if first || !slices.EqualFunc(list, last, Presence.equal) {
			last, list = list, slices.Clone(list)
			for i := range list {
				list[i].State = bytes.Clone(list[i].State) // each consumer gets its own copy
			}
			if !yield(list, nil) {
				return nil
			}
		}

		select {
		case <-stepped:
		case <-ctx.Done():
		case <-d.stored.Gone():
			return ErrUnknown
		case <-d.replica.set.Closed():
			return ErrClosed
		}
	}
	return nil
}

// personsOf maps a document's devices to their persons. It loads the document only after a change of members.
type personsOf struct {
	circle  *mesh.Circle
	changed <-chan struct{} // linking changes persons, but not the circle
	persons map[commit.Author]commit.Person
}

func (x *personsOf) update(ctx context.Context, d *privateDoc) error {
	changed, circle := d.replica.set.Changed(), d.mesh.Circle()
	if circle != nil && circle == x.circle && changed == x.changed {
		return nil
	}
	members, err := d.stored.Devices(ctx)
	x.changed, x.circle, x.persons = changed, circle, make(map[commit.Author]commit.Person)
	for _, m := range members {
		x.persons[m.Card.Device] = m.Card.Person
	}
	return err
}

func (x *personsOf) name(entries []presence.Entry, self commit.Author) []Presence {
	list := make([]Presence, 0, len(entries))
	for _, e := range entries {
		if person, ok := x.persons[e.Device]; ok {
			list = append(list, Presence{e.Device, person, e.Session, e.State, e.Device == self})
		}
	}
	return list
}
